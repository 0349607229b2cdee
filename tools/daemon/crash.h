/*
 * crash: log the place and a backtrace when an assertion fails or a fatal signal arrives.
 * The process still dies of that signal, so core dumps and exit statuses are unchanged.
 *
 * Thread rule: install once, before there are threads.
 */
#ifndef VS_TOOLS_CRASH_H
#define VS_TOOLS_CRASH_H

void crash_handler_install(void);

#endif
