/* esp_numbers.h - the ESP numbers that nodes have (proto/network/esp.h), and the next one to give.
 */
#ifndef MANAGER_STORE_ESP_NUMBERS_H
#define MANAGER_STORE_ESP_NUMBERS_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed is empty. */
struct esp_numbers {
    uint32_t *sorted;
    size_t n, cap;
};

void esp_numbers_done(struct esp_numbers *set);

/* A node's Node.esp changes; 0 is none. */
void esp_numbers_replace(struct esp_numbers *set, uint64_t old_esp, uint64_t new_esp);

/* A free number for the entry at `index`. Numbers follow the index, so that nobody had one a while
 * ago: what is taken just ahead of it was given at this very index, or a moment before. */
uint32_t esp_numbers_next(const struct esp_numbers *set, uint64_t index);

#endif
