/* transport/disk/remedy.c: see the header. */
#include "transport/disk/remedy.h"

#include <errno.h>

bool remedy_is_bad_medium(int error)
{
    /* File systems report a wrong checksum of their own with the last two. */
    return error == EIO || error == EBADMSG || error == EUCLEAN;
}

bool remedy_is_denied(int error)
{
    return error == EACCES || error == EPERM;
}

const char *remedy_of(int error)
{
    if (remedy_is_bad_medium(error))
        return "the disk or its file system is faulty, see the kernel's log";
    if (remedy_is_denied(error)) return "run this as root, or as the user that owns it";
    switch (error) {
    case ENOENT:
    case ENOTDIR:
    case ELOOP:
    case ENAMETOOLONG: return "check the path, and that its volume is mounted";
    case EISDIR: return "name a file";
    case ENOTEMPTY: return "it holds files that no peer wrote, so move those away";
    case ENOSPC:
    case EDQUOT: return "make room on that disk";
    case EROFS: return "mount it writable";
    case ESTALE: return "mount its volume again";
    case EFBIG: return "raise the limit on file size (ulimit -f), or use another file system";
    case EMFILE: return "raise the limit on open files (ulimit -n)";
    case ENFILE: return "raise the host's limit on open files (fs.file-max)";
    case ENOMEM: return "free some memory";
    case EPIPE: return "find out why the program that reads the output has ended";
    default: return "remove the cause";
    }
}
