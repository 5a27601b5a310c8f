// The names of nodes, services and tasks, which the API's objects give as IDs.
import { useMemo } from "preact/hooks";
import { nodesQuery, servicesQuery } from "../api/queries";
import { useResource } from "../api/resource";
import type { Task } from "../api/types";
import { href } from "../app/router";
import { shortId, visible } from "../model/format";
import { None } from "../ui/text";

export interface Names {
    node: (id: string) => string;
    service: (id: string) => string;
    /** "web.3", or for a global service "agent.host2". */
    task: (task: Task) => string;
}

// The same rows under keys of their own, so that a change of any task does not read them again.
const nodeNames = { ...nodesQuery, key: "node names", topics: ["node"], pollMs: 60_000 };
const serviceNames = { ...servicesQuery, key: "service names", topics: ["service"], pollMs: 60_000 };

export function useNames(): Names {
    const nodeRows = useResource(nodeNames).data, serviceRows = useResource(serviceNames).data;
    return useMemo(() => {
        const nodes = new Map(nodeRows?.map((row) => [row.ID, visible(row.Hostname)]));
        const services = new Map(serviceRows?.map((row) => [row.ID, row.Name]));
        const node = (id: string) => nodes.get(id) || shortId(id);
        const service = (id: string) => services.get(id) ?? shortId(id);
        return { node, service, task: (task) => `${service(task.ServiceID)}.${task.Slot ?? node(task.NodeID ?? task.ID)}` };
    }, [nodeRows, serviceRows]);
}

export function NodeLink({ id, names }: { id?: string; names: Names }) {
    return id ? <a href={href("nodes", id)}>{names.node(id)}</a> : <None />;
}

export function StackLink({ name }: { name?: string }) {
    return name ? <a href={href("stacks", name)}>{visible(name)}</a> : <None />;
}
