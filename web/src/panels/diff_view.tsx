// The differences between two revisions.
import { differences } from "../model/diff";
import { count, visible } from "../model/format";
import { Empty, Notice } from "../ui/states";

const SHOWN_MAX = 500;

export function DiffView({ before, after }: { before: unknown; after: unknown }) {
    const all = differences(before, after);
    if (all.length === 0) return <Empty icon="good" title="No differences">The two revisions describe the same state.</Empty>;
    return (
        <>
            <ul class="rows diff">
                {all.slice(0, SHOWN_MAX).map((difference) => (
                    <li key={difference.field}>
                        <span class="muted">{visible(difference.field)}</span>
                        {difference.before !== undefined && <del class="tone-bad"><span class="unseen">was </span>{visible(difference.before)}</del>}
                        {difference.after !== undefined && <ins class="tone-good"><span class="unseen">is </span>{visible(difference.after)}</ins>}
                    </li>
                ))}
            </ul>
            {all.length > SHOWN_MAX && <Notice tone="idle">{count(all.length - SHOWN_MAX)} more fields differ. Compare closer revisions to see them.</Notice>}
        </>
    );
}
