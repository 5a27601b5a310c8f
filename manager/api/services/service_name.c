/* service_name.c - see service_name.h. */
#include "manager/api/services/service_name.h"

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/mem.h"

/* So many pairs of words are tried before a number goes behind. */
#define PLAIN_TRIES 8u

static const char *const adjectives[] = {
    "agile",   "amber",  "brave",   "bright", "brisk",  "calm",    "candid",  "cheerful",
    "clever",  "crisp",  "curious", "daring", "deft",   "eager",   "earnest", "elegant",
    "fair",    "fluent", "fond",    "frank",  "gentle", "glad",    "golden",  "graceful",
    "hardy",   "honest", "humble",  "keen",   "kind",   "lively",  "lucid",   "mellow",
    "merry",   "mighty", "modest",  "nimble", "noble",  "patient", "placid",  "polite",
    "proud",   "quick",  "quiet",   "rapid",  "rustic", "serene",  "sharp",   "silent",
    "sincere", "sleek",  "smart",   "snug",   "solid",  "spry",    "stable",  "steady",
    "sunny",   "swift",  "tender",  "tidy",   "upbeat", "vivid",   "warm",    "witty",
};

/* People to whom computing, and what it stands on, owes something. */
static const char *const surnames[] = {
    "abbe",     "ampere",   "babbage",  "bartik",    "boole",    "bose",      "cantor",   "cerf",
    "clarke",   "curie",    "darwin",   "dijkstra",  "easley",   "engelbart", "erdos",    "euclid",
    "euler",    "faraday",  "fermat",   "feynman",   "franklin", "galois",    "gauss",    "germain",
    "goldberg", "hamilton", "hamming",  "hertz",     "hilbert",  "hoare",     "hopper",   "huffman",
    "hypatia",  "jacquard", "kepler",   "khwarizmi", "knuth",    "lamarr",    "lamport",  "leibniz",
    "liskov",   "lovelace", "maxwell",  "mcnulty",   "mendel",   "napier",    "newton",   "noether",
    "pascal",   "perlman",  "planck",   "ramanujan", "ritchie",  "shannon",   "sinclair", "spence",
    "tesla",    "thompson", "torvalds", "turing",    "volta",    "wilkes",    "wirth",    "zuse",
};

static uint64_t fnv(uint64_t h, const uint8_t *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        h = (h ^ p[i]) * UINT64_C(1099511628211);
    return h;
}

/* FNV-1a, with its bits stirred: names of one row have nothing in common. */
static uint64_t mix(struct id id, uint32_t try)
{
    const uint8_t tail[] = {(uint8_t)(try & 0xff), (uint8_t)(try >> 8 & 0xff)};
    uint64_t h = fnv(UINT64_C(14695981039346656037), id.b, sizeof(id.b));
    h = fnv(h, tail, sizeof(tail));
    return h ^ h >> 29;
}

char *service_name_for(struct id id, bool (*is_taken)(void *arg, const char *name), void *arg)
{
    for (uint32_t try = 0;; try++) {
        uint64_t h = mix(id, try);
        const char *adjective = adjectives[h % ARRAY_SIZE(adjectives)];
        const char *surname = surnames[(h >> 16) % ARRAY_SIZE(surnames)];
        char *name = try < PLAIN_TRIES ? xasprintf("%s_%s", adjective, surname)
                                       : xasprintf("%s_%s%u", adjective, surname, try);
        if (!is_taken(arg, name))
            return name;
        free(name);
    }
}
