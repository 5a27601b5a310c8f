// The nodes at a glance: a card for each in a small swarm, a map of cells in a large one.
import { tasksQuery } from "../api/queries";
import { useResource } from "../api/resource";
import type { NodeRow, ServiceRow, Task } from "../api/types";
import { href, navigate } from "../app/router";
import { byName, bytes, count, groupBy, plural, sum, visible } from "../model/format";
import { type Health, isCurrent, needsAttention, nodeHealth, nodeRole, taskHealth, troubleFirst, urgency } from "../model/health";
import { Icon } from "../ui/icon";
import { Status, Time } from "../ui/text";

const CARDS_MAX = 12;
const NAMED_TASKS_MAX = 300; // in the swarm; above it only the counts are read
const SERVICES_PER_CARD = 12;
const TROUBLED_CARDS_MAX = 6;

function taskCount({ Tasks: tasks }: NodeRow): number {
    return tasks.Running + tasks.Starting + tasks.Unhealthy;
}

export function taskSummary(node: NodeRow): string {
    const { Running: running, Starting: starting, Unhealthy: unhealthy } = node.Tasks;
    return [`${count(running)} running`, starting > 0 && `${count(starting)} starting`, unhealthy > 0 && `${count(unhealthy)} unhealthy`]
        .filter(Boolean).join(", ");
}

function TaskChips({ tasks, names }: { tasks: Task[]; names: Map<string, string> }) {
    const groups = [...groupBy(tasks, (task) => task.ServiceID)]
        .map(([id, some]) => ({ id, name: names.get(id) ?? id, n: some.length, health: some.map(taskHealth).sort((a, b) => urgency(a) - urgency(b))[0] }))
        .sort((a, b) => byName(a.name, b.name));
    return (
        <div class="chips">
            {groups.slice(0, SERVICES_PER_CARD).map(({ id, name, n, health }) => (
                <a key={id} class={`chip tone-${health.tone}`} href={href("services", id)} title={`${name}: ${health.label}`}>
                    <Icon name={health.tone} /><span>{name}</span>{n > 1 && <b>×{n}</b>}<span class="unseen">{health.label}</span>
                </a>
            ))}
            {groups.length > SERVICES_PER_CARD && <small class="muted">and {groups.length - SERVICES_PER_CARD} more</small>}
        </div>
    );
}

function NodeCard({ node, tasks, names }: { node: NodeRow; tasks?: Task[]; names: Map<string, string> }) {
    const health = nodeHealth(node);
    return (
        <li class={`node-card tone-${cellHealth(node).tone}`}>
            <div class="spread"><a class="name" href={href("nodes", node.ID)}>{visible(node.Hostname || node.ID)}</a><Status {...health} /></div>
            <small class="muted">{nodeRole(node)} · {plural((node.NanoCPUs ?? 0) / 1e9, "CPU")} · {bytes(node.MemoryBytes ?? 0)}</small>
            {tasks && <TaskChips tasks={tasks} names={names} />}
            <small class="muted">{node.State === "ready" ? taskSummary(node) : visible(node.Message ?? "")}</small>
            {node.DownSince && <small class="muted">Went down <Time at={node.DownSince} /></small>}
        </li>
    );
}

function cellHealth(node: NodeRow): Health {
    const health = nodeHealth(node);
    return health.tone === "good" && node.Tasks.Unhealthy > 0 ? { tone: "warn", label: "With unhealthy tasks" } : health;
}

/** The keyboard reaches the same nodes through the cards below it and the list of nodes. */
function NodeMap({ nodes }: { nodes: NodeRow[] }) {
    const busiest = Math.max(1, ...nodes.map(taskCount));
    const states = [...groupBy(nodes.map(cellHealth), (health) => `${health.tone} ${health.label}`).values()].sort((a, b) => urgency(a[0]) - urgency(b[0]));
    function open(event: MouseEvent) {
        const id = (event.target as HTMLElement).dataset.id;
        if (id !== undefined) navigate("nodes", id);
    }
    return (
        <div class="card-body">
            <div class={nodes.length > 1500 ? "node-map dense" : "node-map"} role="img" aria-label={`A map of ${plural(nodes.length, "node")}`} onClick={open}>
                {nodes.map((node) => (
                    <i key={node.ID} data-id={node.ID} class={`tone-${cellHealth(node).tone} load-${Math.ceil(3 * taskCount(node) / busiest)}`}
                        title={`${node.Hostname}: ${nodeHealth(node).label}, ${taskSummary(node)}`} />
                ))}
            </div>
            <div class="legend">
                {states.map((same) => <Status tone={same[0].tone} label={`${count(same.length)} ${same[0].label.toLowerCase()}`} />)}
                <small class="muted">A stronger color means more tasks.</small>
            </div>
        </div>
    );
}

export function NodeGrid({ nodes, services = [] }: { nodes: NodeRow[]; services?: ServiceRow[] }) {
    const isSmall = nodes.length <= CARDS_MAX;
    const namesTasks = isSmall && sum(nodes, taskCount) <= NAMED_TASKS_MAX;
    const tasks = useResource(namesTasks && tasksQuery({ "desired-state": ["running", "ready"] })).data?.items;
    const byNode = tasks && groupBy(tasks.filter(isCurrent), (task) => task.NodeID ?? "");
    const names = new Map(services.map((service) => [service.ID, service.Name]));
    const carded = isSmall ? troubleFirst(nodes, cellHealth) : nodes.filter((node) => needsAttention(cellHealth(node))).slice(0, TROUBLED_CARDS_MAX);
    return (
        <>
            {!isSmall && <NodeMap nodes={nodes} />}
            {carded.length > 0 && (
                <ul class="node-cards">{carded.map((node) => <NodeCard key={node.ID} node={node} tasks={byNode?.get(node.ID)} names={names} />)}</ul>
            )}
        </>
    );
}
