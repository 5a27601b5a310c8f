// The swarm's audit trail, searched and paged by the manager.
import { useState } from "preact/hooks";
import { path, request } from "../api/client";
import { useResource } from "../api/resource";
import { useRights } from "../app/rights";
import { capitalized, shortId, visible, withShortDigests } from "../model/format";
import type { Tone } from "../model/health";
import { ActionButton, textOf } from "../ui/dialog";
import { saveFile } from "../ui/download";
import { Card, Page } from "../ui/page";
import { Await, Empty } from "../ui/states";
import { Table } from "../ui/table";
import { None, Status } from "../ui/text";

const PAGE_LINES = 50;
const RESULTS = new Map<string | undefined, Tone>([["ok", "good"], ["refused", "bad"], ["failed", "warn"], ["unknown", "idle"]]);
const TEXT_FILTERS = [["who", "Who"], ["action", "Action"], ["object", "Object"], ["stack", "Stack"]];

const dateTime = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

interface Line {
    Seq: number;
    Time: string;
    Host?: string;
    Who?: string;
    Role?: string;
    From?: string;
    Action: string;
    Object?: string;
    ID?: string;
    Detail?: string;
    Result?: string;
}

function filtersOf(form: FormData): string {
    const names = [...form.keys()].filter((name) => textOf(form, name) !== "");
    return JSON.stringify(Object.fromEntries(names.map((name) => [name, [textOf(form, name)]])));
}

async function exportTrail(): Promise<void> {
    saveFile("audit-trail.jsonl", await (await request("GET", "/swarm.v1/audit/export")).blob());
}

function Lines({ lines }: { lines: Line[] }) {
    const detail = (text?: string) => text && <small class="detail">{visible(text)}</small>;
    return (
        <Table noun="lines" rows={lines} rowKey={(line) => String(line.Seq)}
            empty={<Empty icon="audit" title="No lines match">Who and Stack must match exactly; Action and Object match a beginning.</Empty>}
            columns={[
                { title: "Action", cell: (line) => <><strong>{visible(line.Action)}</strong>{detail(line.Detail)}</> },
                { title: "Object", cell: (line) => visible(withShortDigests(line.Object ?? shortId(line.ID ?? ""))) || <None /> },
                { title: "Result", cell: (line) => <Status tone={RESULTS.get(line.Result) ?? "idle"} label={line.Result === "ok" ? "OK" : capitalized(line.Result ?? "unknown")} /> },
                { title: "Who", cell: (line) => <>{visible(line.Who ?? "")}{detail(line.Role)}</> },
                { title: "From", cell: (line) => <>{visible(line.From ?? "")}{detail(line.Host && `to ${line.Host}`)}</> },
                { title: "Time", cell: (line) => <time dateTime={line.Time} title={line.Time}>{dateTime.format(new Date(line.Time))}</time> },
            ]} />
    );
}

export function AuditPage() {
    const { administerSwarm } = useRights();
    const [filters, setFilters] = useState("{}");
    const [cursors, setCursors] = useState<number[]>([]); // where each page after the first begins
    const before = cursors.length > 0 ? `&before=${cursors.at(-1)}` : "";
    const trail = useResource<{ Lines: Line[]; Next: number | null }>({
        key: path`/swarm.v1/audit/trail?limit=${PAGE_LINES}&filters=${filters}` + before,
        pollMs: before ? Infinity : 3000,
    });
    const next = trail.data?.Next ?? undefined;
    return (
        <Page title="Audit trail" summary={<>Every change and every refused request, newest first. <code>swarm audit verify</code> checks its hash chains.</>}
            actions={administerSwarm && <ActionButton label="Export" action={exportTrail} />}>
            <Card>
                <form class="toolbar filters" role="search" onSubmit={(event) => { event.preventDefault(); setFilters(filtersOf(new FormData(event.currentTarget))); setCursors([]); }}>
                    {TEXT_FILTERS.map(([name, label]) => <input name={name} aria-label={label} placeholder={label} autocapitalize="off" spellcheck={false} />)}
                    <select name="result" aria-label="Result" onChange={(event) => event.currentTarget.form?.requestSubmit()}>
                        <option value="">Any result</option>
                        {[...RESULTS.keys()].map((result) => <option>{result}</option>)}
                    </select>
                    <button type="submit">Search</button>
                </form>
                <Await resource={trail} what="the audit trail">{({ Lines: lines }) => <Lines lines={lines} />}</Await>
                {(next !== undefined || cursors.length > 0) && (
                    <div class="pager">
                        <span class="muted" role="status">Page {cursors.length + 1}</span>
                        <button type="button" aria-disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>Newer</button>
                        <button type="button" aria-disabled={next === undefined} onClick={() => next !== undefined && setCursors([...cursors, next])}>Older</button>
                    </div>
                )}
            </Card>
        </Page>
    );
}
