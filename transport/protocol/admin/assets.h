/* transport/protocol/admin/assets.h: the files of assets/, which the build puts into the binary. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_ASSETS_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_ASSETS_H

struct asset {
    const char *name; /* NULL ends the list */
    const unsigned char *text;
};

extern const struct asset assets[];

#endif
