#include "tools/common/advice.h"

const char *advice(enum vs_err err)
{
	switch (err) {
	case VS_ERR_NOENT:
		return "; check the path, or create its parent directory";
	case VS_ERR_NO_KEY:
		return "; name the right key file with --key, or with tier-key= for a daemon";
	case VS_ERR_NOTDIR:
		return "; specify a directory";
	case VS_ERR_ACCES:
	case VS_ERR_PERM:
		return "; run as its owner or as root, or change its permissions";
	case VS_ERR_ROFS:
		return "; remount that file system read-write";
	case VS_ERR_NOSPC:
	case VS_ERR_DQUOT:
		return "; free some space, then try again";
	case VS_ERR_NOMEM:
		/* pthread_create has one error for both. */
		return " or threads; free some memory, use smaller cache= and dirty=, "
		       "or " ADVICE_THREADS;
	case VS_ERR_MFILE:
		return "; raise the limit of open files (ulimit -n)";
	case VS_ERR_IO_OPEN:
	case VS_ERR_IO_READ:
	case VS_ERR_IO_WRITE:
	case VS_ERR_IO_SYNC:
	case VS_ERR_IO_DIR:
	case VS_ERR_STOPPED:
		return "; check the disk and the kernel log";
	default:
		return vs_err_class(err) == VS_CLASS_DAMAGE
			       ? "; check the disk, and run veristore-admin scrub"
			       : "";
	}
}
