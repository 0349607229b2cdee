/* worker: see engine/base/worker.h. */
#ifndef VS_FS_WORKER_H
#define VS_FS_WORKER_H

#include "engine/base/worker.h"

#endif
