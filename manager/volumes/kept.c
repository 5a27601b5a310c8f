/* kept.c - see kept.h. */
#include "manager/volumes/kept.h"

#include "common/mem.h"
#include "manager/store/objects/change_object.h"
#include "proto/node.pb-c.h"

#define REMOVALS_MAX 16 /* for one report; each removal causes another report */

void kept_remove_orphans(const struct store *s, const struct volume_reports *reports,
                         struct id node, const struct volumes_ops *ops, void *arg)
{
    if (!volume_reports_are_fresh(reports, node))
        return;
    const VolumeReport *report = volume_reports_of(reports, node);
    for (size_t i = 0, sent = 0; i < report->n_volumes && sent < REMOVALS_MAX; i++) {
        const NodeVolume *v = report->volumes[i];
        struct id service = field_id(v->kept_for_service);
        if (id_is_none(service) || v->n_users > 0 || store_service(s, service) != NULL)
            continue;
        VolumeRemoval removal = VOLUME_REMOVAL__INIT;
        removal.request_id = v->kept_for_service; /* no request waits for the answer */
        removal.volume = v->name;
        CLEANUP(freep) uint8_t *packed = xmalloc(volume_removal__get_packed_size(&removal));
        (void)ops->send(arg, node, METHOD__VOLUME_REMOVE, packed, /* or in its next session */
                        volume_removal__pack(&removal, packed));
        sent++;
    }
}
