/* autoscaling.c - see autoscaling.h. */
#include "manager/store/change/autoscaling.h"

#include "common/mem.h"
#include "manager/store/change/change.h"

uint64_t autoscaling_clamp(const AutoscalePolicy *p, uint64_t replicas)
{
    return replicas < p->min ? p->min : replicas > p->max ? p->max : replicas;
}

uint64_t autoscaling_scales(const Service *o)
{
    return o->autoscale_status != NULL ? o->autoscale_status->scales : 0;
}

void autoscaling_carry_over(ServiceSpec *spec, uint64_t present)
{
    uint64_t replicas = present != 0 ? present : spec->replicas;
    if (spec->autoscale != NULL && replicas != 0)
        spec->replicas = autoscaling_clamp(spec->autoscale, replicas);
}

void autoscaling_keep_newer(Service *take, const Service *stored)
{
    if (autoscaling_scales(stored) <= autoscaling_scales(take))
        return;
    object_free(take->autoscale_status);
    take->autoscale_status = message_copy(&stored->autoscale_status->base);
    if (take->spec->replicas != 0)
        autoscaling_carry_over(take->spec, stored->spec->replicas);
}
