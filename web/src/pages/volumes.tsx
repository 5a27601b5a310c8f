// Each node's copy of each volume.
import { path, send } from "../api/client";
import { nodesQuery } from "../api/queries";
import { useResource } from "../api/resource";
import { href } from "../app/router";
import { byName, bytes, capitalized, duration, sentence, visible } from "../model/format";
import type { Health } from "../model/health";
import { Field, FormButton, textOf } from "../ui/dialog";
import { Card, Page } from "../ui/page";
import { Await, Empty, Notice } from "../ui/states";
import { Table } from "../ui/table";
import { None, Status, Tags } from "../ui/text";

interface Volume {
    Name: string;
    Driver: string;
    NodeID: string;
    Node: string;
    NodeState: string;
    Kind: string;
    State: string;
    Size: number;
    Users: string[];
    Move?: { Target: string; BytesDone: number; BytesTotal: number };
    LastMoveError?: string;
    LastMoveWarning?: string;
    KeptFrom?: string;
    Standby?: { Node?: string; TakenAt?: string; AgeSeconds?: number; Problem?: string; IsRenewed?: boolean; IsPromoting?: boolean };
    LacksStandby?: boolean;
}

function volumeHealth({ NodeState: nodeState, State: state, Users: users, Standby: standby }: Volume): Health {
    if (nodeState !== "ready") return { tone: "bad", label: `Node ${nodeState}` };
    if (standby?.Problem) return { tone: "warn", label: "Standby failing" };
    if (state === "current") return users.length > 0 ? { tone: "good", label: "In use" } : { tone: "idle", label: "Unused" };
    return { tone: state === "moving" || state === "incoming" ? "busy" : "idle", label: capitalized(state) };
}

function standbyText({ State: state, Standby: standby, LacksStandby: lacksOne }: Volume): string | undefined {
    if (!standby) return lacksOne ? "A database without a standby copy: give its service the label swarm.volume.standby=5m" : undefined;
    const age = standby.AgeSeconds === undefined ? undefined : `${duration(standby.AgeSeconds * 1000)} old`;
    if (state === "standby") return standby.IsPromoting ? `${age}, taking over` : standby.IsRenewed ? age : `${age}, no longer renewed`;
    if (age) return `Standby on ${standby.Node}: ${age}`;
    return standby.Problem ? undefined : `The first standby copy is on its way to ${standby.Node}`;
}

function VolumeState({ volume }: { volume: Volume }) {
    const { Move: move, LastMoveError: error, LastMoveWarning: warning, KeptFrom: keptFrom } = volume;
    const standby = standbyText(volume);
    return (
        <>
            <Status {...volumeHealth(volume)} />
            {move && <small class="detail">to {visible(move.Target)}: {bytes(move.BytesDone)} of {bytes(move.BytesTotal)}</small>}
            {error && <small class="detail">The last move failed: {visible(error)}</small>}
            {warning && <small class="detail">In the last move, {visible(warning)}</small>}
            {standby && <small class="detail">{visible(standby)}</small>}
            {volume.Standby?.Problem && <small class="detail">Its standby: {visible(volume.Standby.Problem)}</small>}
            {keptFrom && <small class="detail">Kept from {visible(keptFrom)}</small>}
        </>
    );
}

function TargetNode({ source }: { source: string }) {
    const nodes = useResource(nodesQuery).data?.filter((node) => node.ID !== source && node.State === "ready" && node.Availability === "active");
    return (
        <Field label="To the node" hint="The tasks that use it stop for the last part of the copy, and start again there.">
            <select name="to" required>{nodes?.map((node) => <option value={node.ID}>{visible(node.Hostname)}</option>)}</select>
        </Field>
    );
}

function VolumeActions({ volume: { Name: name, NodeID: nodeId, Node: node, NodeState, Kind, State, Users } }: { volume: Volume }) {
    if (NodeState !== "ready" || State === "moving" || State === "incoming") return null;
    const move = (form: FormData) => send("POST", path`/swarm.v1/volumes/${name}/move?from=${nodeId}&to=${textOf(form, "to")}`).then(() => "The move has begun.");
    const remove = () => send("DELETE", path`/swarm.v1/volumes/${name}?node=${nodeId}&standby=${String(State === "standby")}`).then(() => `${name} is removed from ${node}.`);
    return (
        <>
            {State === "current" && <a class="button" href={href("volumes", `${name}@${nodeId}`)}>Browse</a>}
            {Kind === "directory" && State === "current" && <FormButton label="Move" title={`Move ${name}`} action={move}><TargetNode source={nodeId} /></FormButton>}
            {Users.length === 0 && (
                <FormButton label="Remove" look="danger" title={`Remove ${name} from ${node}?`} action={remove}><p>The files in this copy are deleted. This cannot be undone.</p></FormButton>
            )}
        </>
    );
}

export function VolumesPage() {
    const volumes = useResource<{ Volumes: Volume[]; Warnings: string[] }>({ key: "/swarm.v1/volumes", topics: ["volume", "node"], pollMs: 5000 });
    return (
        <Page title="Volumes" summary="A local volume is on one node, and the tasks that use it stay with it.">
            {volumes.data?.Warnings.slice(0, 3).map((warning) => <Notice tone="warn">{sentence(visible(warning))}</Notice>)}
            <Card>
                <Await resource={volumes} what="the volumes">
                    {({ Volumes: rows }) => (
                        <Table noun="volumes" rows={[...rows].sort((a, b) => byName(a.Name, b.Name))} rowKey={(v) => `${v.NodeID} ${v.Name} ${v.State === "standby" ? `standby ${v.Standby?.IsRenewed}` : ""}`}
                            healthOf={volumeHealth} searchText={(v) => `${v.Name} ${v.Node} ${v.Users.join(" ")} ${volumeHealth(v).label}`}
                            empty={<Empty icon="volumes" title="No volumes">A node creates a volume when a task first mounts it.</Empty>}
                            columns={[
                                { title: "Volume", sortKey: (v) => v.Name, cell: (v) => <><strong>{visible(v.Name)}</strong><small class="detail">{visible(v.Driver)}, {v.Kind}</small></> },
                                { title: "State", sortKey: (v) => volumeHealth(v).label, cell: (v) => <VolumeState volume={v} /> },
                                { title: "Node", sortKey: (v) => v.Node, cell: (v) => <a href={href("nodes", v.NodeID)}>{visible(v.Node)}</a> },
                                { title: "Used by", cell: (v) => <Tags items={v.Users} /> },
                                { title: "Size", kind: "number", sortKey: (v) => v.Size, cell: (v) => (v.Size < 0 ? <None /> : bytes(v.Size)) },
                                { title: "Actions", kind: "actions", cell: (v) => <VolumeActions volume={v} /> },
                            ]} />
                    )}
                </Await>
            </Card>
        </Page>
    );
}
