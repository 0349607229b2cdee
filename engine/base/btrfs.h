/*
 * btrfs: let btrfs overwrite the store's files in place.
 *
 * It frees an extent only when all of it has been overwritten, so a file that is copied on write
 * takes up to twice its size.  The no-copy attribute prevents that, but also turns off the
 * checksums by which btrfs picks the intact copy.  So it is not set where data has several copies.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_BASE_BTRFS_H
#define VS_BASE_BTRFS_H

/* Has an effect only on an empty file on btrfs.  A failure costs only space. */
void btrfs_overwrite_in_place(int fd);

#endif
