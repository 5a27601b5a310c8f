// The swarm's networks, and who may call whom on each.
import { useState } from "preact/hooks";
import { path } from "../api/client";
import { networksQuery, servicesQuery } from "../api/queries";
import { type Query, useResource } from "../api/resource";
import { type Network, STACK_LABEL } from "../api/types";
import { href } from "../app/router";
import { type Member, type Peer, callGraph } from "../model/calls";
import { byName, count, plural, visible } from "../model/format";
import { CallPicture } from "../panels/call_picture";
import { StackLink } from "../panels/names";
import { Card, Page } from "../ui/page";
import { Await, Empty, Notice } from "../ui/states";
import { SearchBox, Table } from "../ui/table";
import { Facts, LabelTags, None, Status, Tags, Time } from "../ui/text";

const PICTURES_MAX = 4;
const PICTURED_SERVICES_MAX = 30;

function membersQuery(network?: string): Query<Member[]> {
    return { key: network ? path`/swarm.v1/network-policies?network=${network}` : "/swarm.v1/network-policies", topics: ["service", "network"], pollMs: 5000 };
}

function subnets(network: Network): string[] {
    return network.IPAM.Config?.map((config) => config.Subnet) ?? [];
}

function traits({ Ingress, Internal, Attachable, Options }: Network): string[] {
    return [Ingress && "routing mesh", Internal && "internal", Attachable && "attachable", Options?.encrypted !== undefined && "encrypted"].filter((trait) => typeof trait === "string");
}

function Picture({ network, members }: { network: Network; members: Member[] }) {
    const [filter, setFilter] = useState("");
    const services = useResource(servicesQuery).data ?? [];
    const published = new Set(services.filter((service) => service.Ports?.length).map((service) => service.Name));
    const shown = members.filter((member) => member.Name.toLowerCase().includes(filter.toLowerCase()))
        .sort((a, b) => Number(a.Policy === null) - Number(b.Policy === null)).slice(0, PICTURED_SERVICES_MAX);
    if (members.length === 0) {
        return network.Ingress
            ? <Empty icon="networks" title="This network carries the routing mesh">Services do not call each other over it.</Empty>
            : <Empty icon="networks" title="No services use this network">Name it under <code>networks</code> in a stack file.</Empty>;
    }
    return (
        <>
            {members.length > PICTURED_SERVICES_MAX && (
                <div class="toolbar">
                    <SearchBox label="Choose the services to draw" value={filter} onChange={setFilter} />
                    <span class="muted">{count(shown.length)} of {plural(members.length, "service")}</span>
                </div>
            )}
            <CallPicture graph={callGraph(network.Name, shown, published, members)} label={`Who may call whom on ${network.Name}`} />
        </>
    );
}

export function NetworksPage() {
    const networks = useResource(networksQuery);
    const services = useResource(membersQuery());
    const members = new Map<string, Member[]>(networks.data?.map((network) => [network.Id, []]));
    for (const service of services.data ?? []) for (const { ID } of service.Networks) members.get(ID)?.push(service);
    const membersOf = (network: Network) => members.get(network.Id) ?? [];
    const sorted = [...networks.data ?? []].sort((a, b) => byName(a.Name, b.Name));
    const guarded = (network: Network) => membersOf(network).filter((member) => member.Policy !== null).length;
    return (
        <Page title="Networks" summary="Services on the same network may call each other, unless a network policy says who may.">
            <Card>
                <Await resource={networks} what="the networks">
                    {() => (
                        <Table noun="networks" rows={sorted} rowKey={(n) => n.Id} searchText={(n) => `${n.Name} ${subnets(n).join(" ")} ${traits(n).join(" ")}`}
                            empty={<Empty icon="networks" title="No networks">A stack creates its own when it is deployed.</Empty>}
                            columns={[
                                { title: "Network", sortKey: (n) => n.Name, cell: (n) => <a class="name" href={href("networks", n.Id)}>{visible(n.Name)}</a> },
                                { title: "Stack", sortKey: (n) => n.Labels?.[STACK_LABEL] ?? "", cell: (n) => <StackLink name={n.Labels?.[STACK_LABEL]} /> },
                                { title: "Subnets", cell: (n) => <Tags items={subnets(n)} /> },
                                { title: "Type", cell: (n) => [n.Driver, ...traits(n)].join(", ") },
                                { title: "Services", kind: "number", sortKey: (n) => membersOf(n).length, cell: (n) => (services.data && !n.Ingress ? count(membersOf(n).length) : <None />) },
                                { title: "With a policy", kind: "number", sortKey: guarded, cell: (n) => (services.data && !n.Ingress ? count(guarded(n)) : <None />) },
                            ]} />
                    )}
                </Await>
            </Card>
            <Await resource={services} what="the network policies">
                {() => sorted.filter((network) => membersOf(network).length > 0).slice(0, PICTURES_MAX).map((network) => (
                    <Card key={network.Id} title={network.Name} actions={<a href={href("networks", network.Id)}>Rules and refused calls<span class="unseen"> of {network.Name}</span></a>}>
                        <Picture network={network} members={membersOf(network)} />
                    </Card>
                ))}
            </Await>
        </Page>
    );
}

function peerText({ Kind: kind, Name: name, Missing: isMissing }: Peer): string {
    if (kind === "any") return "any member";
    if (kind === "published") return "outside clients";
    return `${kind === "service" ? "" : `${kind} `}${name}${isMissing ? " (no such service)" : ""}`;
}

function Rules({ policy }: { policy: Member["Policy"] }) {
    if (policy === null) return <>any member, on all ports</>;
    return <>{policy.Rules.map((rule) => <div>{visible(rule.From.map(peerText).join(", ")) || "nobody"}, on {rule.Ports === "all" ? "all ports" : rule.Ports}</div>)}</>;
}

function Policies({ network, members }: { network: Network; members: Member[] }) {
    const refusals = members.flatMap((member) => (member.Policy?.Refused ?? []).map((refusal) => ({ ...refusal, callee: member.Name })))
        .filter((refusal) => refusal.Network === network.Name || refusal.Network === "").sort((a, b) => b.Count - a.Count);
    const unenforced = [...new Set(members.flatMap((member) => member.Policy?.UnenforcedOn ?? []))];
    return (
        <>
            {unenforced.length > 0 && <Notice tone="warn" title="Policies are not enforced everywhere.">Upgrade or drain {visible(unenforced.join(", "))}.</Notice>}
            <Card title="Who may call whom"><Picture network={network} members={members} /></Card>
            {members.length > 0 && (
                <Card title="Rules">
                    <Table noun="services" rows={[...members].sort((a, b) => byName(a.Name, b.Name))} rowKey={(m) => m.ID} empty={null} columns={[
                        { title: "Service", sortKey: (m) => m.Name, cell: (m) => <a class="name" href={href("services", m.ID)}>{m.Name}</a> },
                        { title: "Policy", cell: (m) => (m.Policy ? <Status tone="good" label="Restricted" /> : <Status tone="idle" label="None" />) },
                        { title: "May be called by", cell: (m) => <Rules policy={m.Policy} /> },
                    ]} />
                </Card>
            )}
            {refusals.length > 0 && (
                <Card title="Refused calls">
                    <Table noun="refused calls" rows={refusals} rowKey={(r) => JSON.stringify([r.Kind, r.Caller, r.callee, r.Port, r.Network])} empty={null} columns={[
                        { title: "Caller", sortKey: (r) => r.Caller, cell: (r) => visible(r.Caller) || "Other callers" },
                        { title: "Service", sortKey: (r) => r.callee, cell: (r) => r.callee },
                        { title: "Port", cell: (r) => r.Port || <None /> },
                        { title: "Last", sortKey: (r) => r.LastAt, cell: (r) => <Time at={r.LastAt} /> },
                        { title: "Count", kind: "number", sortKey: (r) => r.Count, cell: (r) => count(r.Count) },
                    ]} />
                </Card>
            )}
        </>
    );
}

export function NetworkPage({ id }: { id: string }) {
    const resource = useResource<Network>({ key: path`/networks/${id}?scope=swarm`, topics: ["network"] });
    const members = useResource(resource.data !== undefined && membersQuery(resource.data.Name));
    return (
        <Page title={resource.data?.Name ?? "Network"} parents={[["Networks", "networks"]]}>
            <Await resource={resource} what="the network">
                {(network) => (
                    <>
                        <Await resource={members} what="the network policies">{(rows) => <Policies network={network} members={rows} />}</Await>
                        <Card title="Details">
                            <Facts rows={[
                                ["Driver", network.Driver],
                                ["Subnets", <Tags items={subnets(network)} />],
                                ["Options", traits(network).join(", ") || <None />],
                                ["Labels", <LabelTags labels={network.Labels} />],
                                ["ID", <code>{network.Id}</code>],
                            ]} />
                        </Card>
                    </>
                )}
            </Await>
        </Page>
    );
}
