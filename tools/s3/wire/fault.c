#include "tools/s3/wire/fault.h"

const struct fault_text *fault_text(enum fault f)
{
	static const struct fault_text texts[] = {
#define X(name, status, code, message) {status, code, message},
		FAULT_TABLE(X)
#undef X
	};

	return &texts[f];
}

enum fault fault_of(enum vs_err err)
{
	static const enum fault faults[VS_ERR_COUNT] = {
		[VS_ERR_NOENT] = FAULT_NO_KEY,        [VS_ERR_NXIO] = FAULT_NO_BUCKET,
		[VS_ERR_EXIST] = FAULT_PRECONDITION,  [VS_ERR_BUSY] = FAULT_BEING_WRITTEN,
		[VS_ERR_ISDIR] = FAULT_COLLISION,     [VS_ERR_NOTDIR] = FAULT_COLLISION,
		[VS_ERR_ACCES] = FAULT_DENIED,        [VS_ERR_PERM] = FAULT_DENIED,
		[VS_ERR_INVAL] = FAULT_KEY,           [VS_ERR_NAMETOOLONG] = FAULT_KEY_TOO_LONG,
		[VS_ERR_FBIG] = FAULT_TOO_LARGE,      [VS_ERR_TOOBIG] = FAULT_TOO_MUCH,
		[VS_ERR_NOSPC] = FAULT_FULL,          [VS_ERR_DQUOT] = FAULT_QUOTA,
		[VS_ERR_STALE] = FAULT_UNAVAILABLE,   [VS_ERR_STOPPED] = FAULT_UNAVAILABLE,
		[VS_ERR_ROFS] = FAULT_READ_ONLY_NODE, [VS_ERR_NOTEMPTY] = FAULT_BUCKET_NOT_EMPTY,
		[VS_ERR_ILSEQ] = FAULT_SPELLING,      [VS_ERR_XDEV] = FAULT_UNAVAILABLE,
		[VS_ERR_LOCKED] = FAULT_LOCKED,
	};

	if (!err || faults[err])
		return faults[err];
	return vs_err_class(err) == VS_CLASS_RETRY ? FAULT_UNAVAILABLE : FAULT_INTERNAL;
}
