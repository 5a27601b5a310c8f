// Which code a stack or a service runs.
import type { ServiceRow, StackRevision } from "../api/types";
import { groupBy, someNames, visible } from "../model/format";
import { Card } from "../ui/page";
import { Status, Time } from "../ui/text";

/** Without `revision` it describes a service that has the tasks of none. */
export function CommitOf({ revision, isBrief = false }: { revision?: StackRevision; isBrief?: boolean }) {
    if (revision?.Commit === undefined) return <span class="muted">{revision ? "No commit" : "Changed since its deploy"}</span>;
    const { ID: id, Subject: subject, Author: author, Dirty: isDirty } = revision.Commit;
    const words = visible([subject, author].filter(Boolean).join(" · "));
    return (
        <span title={`${visible(id)} ${words}`}>
            <code>{visible(id.slice(0, 7))}</code> {isDirty && <Status tone="warn" label={isBrief ? "Dirty" : "Uncommitted changes"} />}
            {!isBrief && <small class="detail story">{words}{isDirty === undefined && " (not checked for uncommitted changes)"}</small>}
        </span>
    );
}

interface Props {
    revisions?: StackRevision[];
    services: ServiceRow[];
}

/** The services by the revision that they run. Empty for a stack that was never deployed from a checkout. */
function byRevision({ revisions = [], services }: Props) {
    if (!revisions.some((revision) => revision.Commit && revision.Services)) return [];
    const revisionOf = ({ Name }: ServiceRow) => revisions.find((revision) => revision.Services?.includes(Name));
    return [...groupBy(services, (service) => String(revisionOf(service)?.Revision)).values()]
        .map((group) => ({ revision: revisionOf(group[0]), names: group.map((service) => service.Name) }));
}

export function RunningCommits({ isBrief, ...props }: Props & { isBrief?: boolean }) {
    return <>{byRevision(props).map(({ revision }) => <div><CommitOf revision={revision} isBrief={isBrief} /></div>)}</>;
}

export function CodeCard(props: Props) {
    const groups = byRevision(props);
    return groups.length === 0 ? null : (
        <Card title="Code">
            <ul class="rows">
                {groups.map(({ revision, names }) => (
                    <li class="code">
                        <CommitOf revision={revision} />
                        <div>
                            {groups.length > 1 && <div>{someNames(names)}</div>}
                            {revision && <small class="muted">Revision {revision.Revision}, by {visible(revision.Who)} <Time at={revision.CreatedAt} /></small>}
                        </div>
                    </li>
                ))}
            </ul>
        </Card>
    );
}
