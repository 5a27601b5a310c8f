/* esp_numbers.c - see esp_numbers.h. */
#include "manager/store/objects/esp_numbers.h"

#include <assert.h>
#include <stdbool.h>

#include "common/mem.h"
#include "proto/network/esp.h"

#define AHEAD_MAX (ESP_NUMBER_MASK / 4)

void esp_numbers_done(struct esp_numbers *set)
{
    free(set->sorted);
    *set = (struct esp_numbers){0};
}

static size_t count_up_to(const struct esp_numbers *set, uint32_t number)
{
    size_t low = 0, high = set->n;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (set->sorted[mid] <= number)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static bool has(const struct esp_numbers *set, uint32_t number)
{
    size_t end = count_up_to(set, number);
    return end > 0 && set->sorted[end - 1] == number;
}

void esp_numbers_replace(struct esp_numbers *set, uint64_t old_esp, uint64_t new_esp)
{
    if (old_esp != 0) {
        assert(has(set, esp_number(old_esp)));
        size_t end = count_up_to(set, esp_number(old_esp));
        memmove(set->sorted + end - 1, set->sorted + end, (set->n - end) * sizeof(*set->sorted));
        set->n--;
    }
    if (new_esp == 0)
        return;
    if (set->n == set->cap) {
        set->cap = set->cap == 0 ? 16 : 2 * set->cap;
        set->sorted = xreallocarray(set->sorted, set->cap, sizeof(*set->sorted));
    }
    size_t at = count_up_to(set, esp_number(new_esp));
    memmove(set->sorted + at + 1, set->sorted + at, (set->n - at) * sizeof(*set->sorted));
    set->sorted[at] = esp_number(new_esp);
    set->n++;
}

uint32_t esp_numbers_next(const struct esp_numbers *set, uint64_t index)
{
    uint32_t number = (uint32_t)index & ESP_NUMBER_MASK;
    if (set->n > 0) {
        size_t end = count_up_to(set, (number + AHEAD_MAX - 1) & ESP_NUMBER_MASK);
        uint32_t furthest = set->sorted[(end > 0 ? end : set->n) - 1]; /* numbers wrap around */
        if (((furthest - number) & ESP_NUMBER_MASK) < AHEAD_MAX)
            number = (furthest + 1) & ESP_NUMBER_MASK;
    }
    while (number == 0 || has(set, number))
        number = (number + 1) & ESP_NUMBER_MASK;
    return number;
}
