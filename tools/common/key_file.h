/* key_file: reading the file that tier-key= or --key names.  Its format is in keyring.h. */
#ifndef VS_TOOLS_KEY_FILE_H
#define VS_TOOLS_KEY_FILE_H

#include "engine/crypt/keyring.h"

/* On failure, why has a message that names the file and quotes nothing of it. */
bool key_file_load(const char *path, struct keyring **out, char *why, size_t why_cap);

#endif
