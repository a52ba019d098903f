/* transport/presence/query_room.c: see the header. */
#include "transport/presence/query_room.h"

#include "base/alloc.h"

enum {
    STARTS_PER_MS = 8,   /* each query goes to every worker of every peer */
    TICKETS_PER_FREE = 3 /* a payer may hold this many tickets for each one that is free */
};

struct query_account {
    struct dun_map_node node; /* its hash is the payer */
    struct dun_list_node in_turns;
    struct dun_list queue;
    struct query_room *room;
    uint64_t wait_ms;
    uint32_t tickets;
};

static struct query_account *find_account(const struct query_room *room, uint64_t payer)
{
    return DUN_ITEM(dun_map_get(&room->accounts, payer), struct query_account, node);
}

bool query_room_admits(const struct query_room *room, uint64_t payer)
{
    const struct query_account *own =
        payer == QUERY_ROOM_SOLE_PAYER ? NULL : find_account(room, payer);
    uint32_t own_tickets = own == NULL ? 0 : own->tickets;
    uint64_t own_wait_ms = own == NULL ? 0 : own->wait_ms;
    return room->tickets + own_tickets / TICKETS_PER_FREE < QUERY_ROOM_TICKETS_MAX &&
           room->wait_ms + own_wait_ms <= QUERY_ROOM_WAIT_MS_MAX;
}

static void dequeue_ticket(struct query_ticket *ticket)
{
    struct query_account *account = ticket->account;
    if (!dun_list_linked(&ticket->in_queue)) return;
    dun_list_remove(&ticket->in_queue);
    account->wait_ms -= ticket->pause_ms;
    account->room->wait_ms -= ticket->pause_ms;
    if (dun_list_empty(&account->queue)) dun_list_remove(&account->in_turns);
}

void query_room_release(struct query_ticket *ticket)
{
    struct query_account *account = ticket->account;
    if (account == NULL) return;
    dequeue_ticket(ticket);
    ticket->account = NULL;
    account->room->tickets--;
    if (--account->tickets > 0) return;
    dun_map_remove(&account->room->accounts, &account->node);
    dun_free(account);
}

void query_room_charge(struct query_room *room, uint64_t payer, struct query_ticket *ticket)
{
    query_room_release(ticket);
    struct query_account *account = find_account(room, payer);
    if (account == NULL) {
        account = dun_calloc(1, sizeof *account);
        account->room = room;
        dun_map_insert(&room->accounts, &account->node, payer);
    }
    ticket->account = account;
    account->tickets++;
    room->tickets++;
}

void query_room_enqueue(struct query_ticket *ticket, uint32_t pause_ms)
{
    struct query_account *account = ticket->account;
    DUN_ASSERT(account != NULL);
    ticket->pause_ms = pause_ms;
    account->wait_ms += pause_ms;
    account->room->wait_ms += pause_ms;
    dun_list_append(&account->queue, &ticket->in_queue);
    if (!dun_list_linked(&account->in_turns))
        dun_list_append(&account->room->turns, &account->in_turns);
}

struct query_ticket *query_room_next(struct query_room *room, uint64_t now_ms)
{
    if (now_ms < room->paused_until_ms) return NULL;
    struct query_account *account =
        DUN_ITEM(dun_list_pop(&room->turns), struct query_account, in_turns);
    if (account == NULL) return NULL;
    struct query_ticket *ticket =
        DUN_ITEM(dun_list_first(&account->queue), struct query_ticket, in_queue);
    DUN_ASSERT(ticket != NULL);
    dequeue_ticket(ticket);
    if (!dun_list_empty(&account->queue)) dun_list_append(&room->turns, &account->in_turns);
    room->paused_until_ms = now_ms + ticket->pause_ms;
    if (++room->started % STARTS_PER_MS == 0 && ticket->pause_ms == 0) room->paused_until_ms++;
    return ticket;
}

void query_room_deinit(struct query_room *room)
{
    DUN_ASSERT(room->tickets == 0 && room->wait_ms == 0);
    dun_map_deinit(&room->accounts);
}
