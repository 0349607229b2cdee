/* file_limit: the number of files that this process may have open. */
#ifndef VS_TOOLS_FILE_LIMIT_H
#define VS_TOOLS_FILE_LIMIT_H

/* Raise the soft limit to the hard limit.  After a failure the old limit stays. */
void file_limit_raise(void);

#endif
