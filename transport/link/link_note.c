/* transport/link/link_note.c: see the header. */
#include "transport/link/link_note.h"

#include "base/assert.h"

#include <string.h>

void link_notes_init(struct link_notes *n)
{
    memset(n, 0, sizeof *n);
    int rc = pthread_mutex_init(&n->lock, NULL);
    DUN_ASSERT(rc == 0);
}

void link_notes_deinit(struct link_notes *n)
{
    pthread_mutex_destroy(&n->lock);
}

bool link_note_due(struct link_notes *n, enum link_note kind, uint64_t now_ms, uint64_t *count)
{
    DUN_ASSERT(kind < LINK_NOTES);
    pthread_mutex_lock(&n->lock);
    uint64_t held = ++n->kind[kind].held;
    bool due = dun_log_due(&n->kind[kind].throttle, now_ms, LINK_NOTE_MS);
    if (due) {
        n->kind[kind].held = 0;
        *count = held;
    }
    pthread_mutex_unlock(&n->lock);
    return due;
}

/* Returns the index of @name, or else that of the oldest name. */
static uint32_t index_for(const struct link_notes *n, const char *name)
{
    uint32_t oldest = 0;
    for (uint32_t i = 0; i < LINK_NOTE_NAMES_MAX; i++) {
        if (strcmp(n->other_key[i].name, name) == 0) return i;
        if (n->other_key[i].at_ms < n->other_key[oldest].at_ms) oldest = i;
    }
    return oldest;
}

static void set_key(struct link_notes *n, uint32_t at, const char *name, bool opens, uint64_t at_ms)
{
    strcpy(n->other_key[at].name, name);
    n->other_key[at].at_ms = at_ms;
    n->other_key[at].opens = opens;
}

void link_note_key(struct link_notes *n, const char *name, uint64_t now_ms)
{
    pthread_mutex_lock(&n->lock);
    set_key(n, index_for(n, name), name, false, now_ms);
    pthread_mutex_unlock(&n->lock);
}

void link_note_opened(struct link_notes *n, const char *name, bool later, uint64_t now_ms)
{
    pthread_mutex_lock(&n->lock);
    uint32_t at = index_for(n, name);
    if (later || strcmp(n->other_key[at].name, name) == 0)
        set_key(n, at, name, true, later ? now_ms : 0);
    pthread_mutex_unlock(&n->lock);
}

uint64_t link_note_key_ms(struct link_notes *n, const char *name)
{
    pthread_mutex_lock(&n->lock);
    uint32_t at = index_for(n, name);
    uint64_t at_ms = strcmp(n->other_key[at].name, name) == 0 ? n->other_key[at].at_ms : 0;
    pthread_mutex_unlock(&n->lock);
    return at_ms;
}

bool link_note_other_key(struct link_notes *n, const char *name, uint64_t now_ms)
{
    bool found = false;
    pthread_mutex_lock(&n->lock);
    for (uint32_t i = 0; i < LINK_NOTE_NAMES_MAX; i++)
        if (name[0] == '\0' ? n->other_key[i].name[0] != '\0'
                            : strcmp(n->other_key[i].name, name) == 0)
            found |= !n->other_key[i].opens && now_ms < n->other_key[i].at_ms + LINK_NOTE_NAME_MS;
    pthread_mutex_unlock(&n->lock);
    return found;
}
