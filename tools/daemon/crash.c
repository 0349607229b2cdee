/*
 * The handler may interrupt malloc or the logger, so it neither allocates nor takes their
 * locks.  It does use snprintf, backtrace and dladdr, which POSIX does not list as
 * async-signal-safe; if one of them blocks, an alarm ends the process.
 */
#include "tools/daemon/crash.h"

#include "engine/base/assert.h"
#include "tools/common/logfile.h"
#include "tools/common/version.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#define FRAMES_MAX 48
#define REPORT_TIMEOUT_S 5u

static void log_assertion(const char *file, int line, const char *text)
{
	logfile_fatal("assertion failed at %s:%d: %s", file, line, text);
}

/* The offset within the object is what addr2line expects. */
static void log_frame(int number, const void *address)
{
	Dl_info info;

	if (!dladdr(address, &info)) {
		logfile_fatal("backtrace #%d %p", number, address);
		return;
	}
	logfile_fatal("backtrace #%d %s(+0x%zx) %s", number, info.dli_fname,
		      (size_t)((uintptr_t)address - (uintptr_t)info.dli_fbase),
		      info.dli_sname ? info.dli_sname : "");
}

static void on_fatal_signal(int sig, siginfo_t *info, void *context)
{
	static atomic_flag reporting = ATOMIC_FLAG_INIT;
	void *frames[FRAMES_MAX];
	int count;

	(void)context;
	/* The first thread to crash writes the report and ends the process. */
	while (atomic_flag_test_and_set(&reporting))
		pause();
	signal(SIGALRM, SIG_DFL);
	alarm(REPORT_TIMEOUT_S);
	if (info->si_code > 0)
		logfile_fatal("fatal signal %d (SIG%s) at address %p, version " VS_VERSION, sig,
			      sigabbrev_np(sig), info->si_addr);
	else
		logfile_fatal("fatal signal %d (SIG%s) from process %d, version " VS_VERSION, sig,
			      sigabbrev_np(sig), (int)info->si_pid);
	count = backtrace(frames, FRAMES_MAX);
	for (int i = 1; i < count; i++)
		log_frame(i, frames[i]);
	signal(sig, SIG_DFL);
	raise(sig); /* delivered when the handler returns */
}

void crash_handler_install(void)
{
	static const int fatal[] = {SIGABRT, SIGSEGV, SIGBUS,  SIGFPE, SIGILL,
				    SIGSYS,  SIGTRAP, SIGQUIT, SIGXCPU};
	struct sigaction action = {.sa_sigaction = on_fatal_signal, .sa_flags = SA_SIGINFO}, old;
	void *frame;

	/* The first call loads the unwinder, which allocates. */
	(void)backtrace(&frame, 1);
	vs_assert_set_reporter(log_assertion);
	sigfillset(&action.sa_mask);
	sigdelset(&action.sa_mask, SIGALRM);
	for (size_t i = 0; i < sizeof fatal / sizeof *fatal; i++)
		if (!sigaction(fatal[i], NULL, &old) && old.sa_handler != SIG_IGN)
			sigaction(fatal[i], &action, NULL);
}
