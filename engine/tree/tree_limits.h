/* tree_limits: the sizes of keys and values, for those who build them without using a tree. */
#ifndef VS_ENGINE_TREE_LIMITS_H
#define VS_ENGINE_TREE_LIMITS_H

#define TREE_KEY_MAX 320u    /* bytes */
#define TREE_VALUE_MAX 4608u /* bytes; three cells of any size fit a page */

#endif
