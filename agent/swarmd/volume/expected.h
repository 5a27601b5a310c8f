/* expected.h - the volumes that this node must have, because tasks keep their data in them.
 *
 * Each has a note (version 1) outside the volumes' directory, so the note is still there when that
 * disk is not. A volume has *vanished* if it has a note and its _data is missing or unreadable, is
 * no longer on a file system of its own, is another directory that is empty, or belongs to an
 * earlier volume of that name. Nothing creates, mounts or copies a vanished volume.
 *
 * All functions block, and are called with the lock held. */
#ifndef AGENT_VOLUME_EXPECTED_H
#define AGENT_VOLUME_EXPECTED_H

#include "agent/swarmd/volume/volume_set.h"
#include "proto/volume.pb-c.h"

/* Notes `v`, which has not vanished, if it is a plain directory. A failure is logged. */
void expected_note(struct volumes *vs, const struct volume *v);
/* The volume was removed, renamed, superseded or replaced on purpose. */
void expected_forget(struct volumes *vs, const char *name);

bool expected_has_vanished(const struct volumes *vs, const char *name);
/* Takes the volume in if its disk has returned. ERR_PRECONDITION: it has vanished. */
int expected_check(struct volumes *vs, const char *name, struct err *e);
/* Checks all, and adds the vanished ones to the report. */
void expected_report(struct volumes *vs, VolumeReport *report);

/* Lets a vanished volume begin again, empty. Files in its place are kept as <name>.old-<n>. */
int expected_give_up(struct volumes *vs, const char *name, struct err *e);

#endif
