/* cmd/dunlin/usage.c: see the header. */
#include "cmd/dunlin/usage.h"

#include "cmd/dunlin/table.h"

#include <inttypes.h>
#include <stdio.h>

/* Clients choose these names, so they keep their JSON escapes. */
static void print_name(const char *before, struct dun_slice json)
{
    struct dun_buf text = {0};
    dun_buf_str(&text, before);
    table_safe_text(&text, json);
    printf("%.*s", (int)text.len, (const char *)text.data);
    dun_buf_deinit(&text);
}

static void print_count(const char *before, uint64_t count, const char *noun)
{
    printf("%s%" PRIu64 " %s%s", before, count, noun, count == 1 ? "" : "s");
}

void usage_print_backlogs(struct dun_slice usage)
{
    char size[BYTES_SIZE], age[DURATION_SIZE];
    print_name("backlog: ", field_text(usage, "node"));
    print_count(" keeps ", field_u64(usage, "owed_messages"), "message");
    printf(" (%s) for MQTT sessions or exports\n", table_bytes(usage, "owed_bytes", size));
    struct json_iter it = field_items(usage, "backlogs");
    for (struct json_member m; json_next_item(&it, &m);) {
        print_name("backlog: ", field(m.value, "filter"));
        print_count(" has ", field_u64(m.value, "messages"), "message");
        printf(" (%s)", table_bytes(m.value, "bytes", size));
        print_count(" for ", field_u64(m.value, "subscribers"), "subscriber");
        printf(", and is %s behind\n", table_duration(field_u64(m.value, "behind_s"), age));
    }
    struct dun_slice loss = field(usage, "last_loss");
    if (loss.len == 0) return;
    print_name("backlog: ", field(loss, "filter"));
    print_name(" last lost a message to ", field_text(loss, "cause"));
    printf(" %s ago\n", table_duration(field_u64(loss, "ago_s"), age));
}

void usage_print_users(struct dun_slice usage)
{
    char size[BYTES_SIZE], limit[BYTES_SIZE];
    printf("state: sessions and last values take %s, and store.state_memory is %s\n",
           table_bytes(usage, "state_bytes", size), table_bytes(usage, "state_bytes_max", limit));
    struct json_iter it = field_items(usage, "users");
    for (struct json_member m; json_next_item(&it, &m);) {
        struct dun_slice user = field(m.value, "user");
        if (field_text(m.value, "user").len != 0)
            print_name("state: user ", user);
        else
            printf("state: %s",
                   user.len != 0 ? "the anonymous user" : "what was published without MQTT");
        printf(" takes %s%s\n", table_bytes(m.value, "bytes", size),
               field_is_true(m.value, "refused") ? ", and may not grow" : "");
    }
}
