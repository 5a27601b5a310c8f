/* offsite.h - what the programs that make an off-site backup agree on.
 *
 *     leader ─job─► swarmd of a manager ─job─► swarm OFFSITE_JOB_ARGUMENT SOCKET ─access─► restic
 *
 *     access  {"Repository", "Passphrase", "Env": {NAME: value}, "Files": {NAME: content}}
 *             restic gets each of "Files" as a file, and its path in the variable NAME.
 *     job     {"Access", "Keep", "KeepDaily", "KeepWeekly", "KeepMonthly", "MayCreate",
 * "CheckPart"} "CheckPart" is the share of the data that `restic check` reads, from 1; 0: no check.
 *     result  {"Error", "Warning", "IsChecked", "Backups": [{"ID", "CreatedAt", "Complete"}]}
 *
 * The job is the command's standard input, and the result its standard output. */
#ifndef COMMON_API_OFFSITE_H
#define COMMON_API_OFFSITE_H

#define OFFSITE_JOB_ARGUMENT     "--offsite-job"
#define OFFSITE_ACCESS_FD        3 /* of `swarmd volume-helper restic` */
#define OFFSITE_ACCESS_BYTES_MAX (256U << 10)
#define OFFSITE_RESULT_BYTES_MAX (64U << 10)
#define OFFSITE_LISTED_MAX       100
#define OFFSITE_CHECK_PARTS      30
#define OFFSITE_JOB_HOURS_MAX    48
#define OFFSITE_PAUSE_MS_MAX     600000

/* Labels of a service. */
#define OFFSITE_LABEL        "swarm.backup" /* "true", "false" or "live" */
#define OFFSITE_BEFORE_LABEL "swarm.backup.before"
#define OFFSITE_AFTER_LABEL  "swarm.backup.after"
#define OFFSITE_PAUSE_LABEL  "swarm.backup.max-pause"

#endif
