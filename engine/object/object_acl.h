/*
 * object_acl: the attributes that OBJECT_HAS_ACL and OBJECT_HAS_DEFACL stand for.
 *
 * The engine keeps them and their flags together; fs/state/acl.h interprets the values.
 */
#ifndef VS_ENGINE_OBJECT_ACL_H
#define VS_ENGINE_OBJECT_ACL_H

#define ACL_ACCESS "system.posix_acl_access"
#define ACL_DEFAULT "system.posix_acl_default"

#endif
