// One directory of one node's copy of a volume. Paths are kept escaped for a URL, because a name need not be UTF-8.
import { asError, path, request } from "../api/client";
import { nodesQuery } from "../api/queries";
import { useResource } from "../api/resource";
import { href } from "../app/router";
import { byName, bytes, count, visible } from "../model/format";
import { ActionButton } from "../ui/dialog";
import { saveFile } from "../ui/download";
import { Card, Page } from "../ui/page";
import { Await, Empty, Notice } from "../ui/states";
import { Table } from "../ui/table";
import { None, Time } from "../ui/text";

interface Entry {
    Name: string;
    EscapedName: string;
    Type: "file" | "directory" | "link" | "special";
    Size: number;
    Modified: number;
    Mode: number;
    UID: number;
    GID: number;
    Target?: string;
}

function unescaped(name: string): string {
    const binary = name.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
    return new TextDecoder().decode(Uint8Array.from(binary, (c) => c.charCodeAt(0)));
}

function changedAt({ Modified: seconds }: Entry) {
    const date = new Date(seconds * 1000);
    return Number.isNaN(date.getTime()) ? <None /> : <Time at={date.toISOString()} />;
}

function directoriesFirst(a: Entry, b: Entry): number {
    return Number(b.Type === "directory") - Number(a.Type === "directory") || byName(a.Name, b.Name);
}

/** `copy` is VOLUME@NODE. */
export function VolumeFilesPage({ copy, directory = "" }: { copy: string; directory?: string }) {
    const [volume, nodeId = ""] = copy.split("@");
    const segments = directory.replace(/[^\w.%/-]/g, "").split("/").filter(Boolean);
    const url = (route: string, names: string[]) => `${path`/swarm.v1/volumes/${volume}/${route}?node=${nodeId}`}&path=/${names.join("/")}`;
    const listing = useResource<{ Entries: Entry[]; Truncated: boolean }>({ key: url("files", segments), pollMs: Infinity }); // each read is audited
    const node = useResource(nodesQuery).data?.find((candidate) => candidate.ID === nodeId);
    const labels = [volume, ...segments.map(unescaped)], title = labels[labels.length - 1];
    const parents = labels.slice(0, -1).map((label, i): [string, ...string[]] => [label, "volumes", copy, segments.slice(0, i).join("/")]);

    async function download(names: string[], saveAs: string) {
        const response = await request("GET", url("download", names));
        saveFile(saveAs, await response.blob().catch(() => {
            throw asError("the transfer broke off, and nothing was saved: try again, or use swarm volume backup");
        }));
    }

    const nameOf = (entry: Entry) => (entry.Type === "directory"
        ? <a class="name" href={href("volumes", copy, [...segments, entry.EscapedName].join("/"))}>{visible(entry.Name)}/</a>
        : <>{visible(entry.Name)}{entry.Type !== "file" && <small class="detail">{entry.Type === "link" ? `link to ${visible(entry.Target ?? "")}` : "device, pipe or socket"}</small>}</>);
    const downloadOf = ({ Type: type, Name: name, EscapedName: escaped }: Entry) => (type === "file" || type === "directory") && (
        <ActionButton label="Download" action={() => download([...segments, escaped], type === "file" ? name : `${name}.tar`)} />
    );
    return (
        <Page title={title} parents={[["Volumes", "volumes"], ...parents]}
            summary={`On ${visible(node?.Hostname ?? nodeId)}. A file that a task is writing may be downloaded half-written.`}
            actions={<><button type="button" onClick={listing.reload}>Refresh</button><ActionButton label="Download all" action={() => download(segments, `${title}.tar`)} /></>}>
            {listing.data?.Truncated && (
                <Notice tone="warn" title={`Only ${count(listing.data.Entries.length)} of this directory's entries are shown.`}>
                    The filter covers only these. <em>Download all</em> has the others too.
                </Notice>
            )}
            <Card>
                <Await resource={listing} what="the directory">
                    {({ Entries: entries }) => (
                        <Table key={directory} noun="files" rows={[...entries].sort(directoriesFirst)} rowKey={(f) => f.EscapedName} searchText={(f) => f.Name}
                            empty={<Empty icon="volumes" title="This directory is empty" />}
                            columns={[
                                { title: "Name", sortKey: (f) => f.Name, cell: nameOf },
                                { title: "Size", kind: "number", sortKey: (f) => (f.Type === "file" ? f.Size : -1), cell: (f) => (f.Type === "file" ? bytes(f.Size) : <None />) },
                                { title: "Changed", sortKey: (f) => f.Modified, cell: changedAt },
                                { title: "Owner and mode", cell: (f) => <code>{f.UID}:{f.GID} {f.Mode.toString(8).padStart(4, "0")}</code> },
                                { title: "Actions", kind: "actions", cell: downloadOf },
                            ]} />
                    )}
                </Await>
            </Card>
        </Page>
    );
}
