/* transport/disk/durable.h: makes what was written survive a power cut.
 * Why: syncing a new file does not sync its name, which is part of its directory.
 * The functions fail with -1 and errno. A file system that cannot sync a directory is no failure. */
#ifndef DUN_TRANSPORT_DISK_DURABLE_H
#define DUN_TRANSPORT_DISK_DURABLE_H

/* Syncs the open file or directory @fd, and the directory that has its name. Does nothing for a
 * pipe, a socket or a device. */
int durable_sync(int fd);

#endif
