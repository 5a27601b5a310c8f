/* container_id.h - the container id of a task: 64 hex digits, which the task holds as 32 bytes.
 *
 * Agents are not trusted to send that form. Anything else is kept as a text (text.h). Readers use
 * task_container_id() of objects.h. */
#ifndef MANAGER_STORE_CONTAINER_ID_H
#define MANAGER_STORE_CONTAINER_ID_H

#include "manager/store/objects/objects.h"
#include "manager/store/objects/text.h"

/* False unless `text` is 64 lower-case hex digits that are not all zero. */
bool container_id_pack(const char *text, uint8_t ret[CONTAINER_ID_BYTES]);
void container_id_unpack(const uint8_t bytes[CONTAINER_ID_BYTES],
                         char ret[CONTAINER_ID_TEXT_BYTES]);

/* Replaces the task's container id; "" removes it. */
void container_id_set(struct task *t, struct text_pool *texts, const char *text);
/* For a copy of a task, and for one that is dropped. */
void container_id_ref(const struct task *t);
void container_id_unref(const struct task *t, struct text_pool *texts);

#endif
