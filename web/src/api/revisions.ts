// The revisions of stacks, with their commits and the services that run them.
import { isStackName } from "../model/health";
import { get, path } from "./client";
import { useResource } from "./resource";
import type { ServiceRow, StackRevision } from "./types";

const STACKS_MAX = 50; // each takes a request

export type Revisions = Map<string | undefined, StackRevision[]>;

/** By the stacks of `services`. One that cannot be read has none, so no outdated commit is shown. */
export function useRevisions(services: Pick<ServiceRow, "Stack">[] = []): Revisions {
    const stacks = [...new Set(services.map((service) => service.Stack ?? ""))].filter(isStackName).slice(0, STACKS_MAX);
    const load = async (signal: AbortSignal) => new Map(await Promise.all(stacks.map(async (stack) =>
        [stack, await get<StackRevision[]>(path`/swarm.v1/stacks/${stack}?running=1`, signal).catch(() => [])] as [string, StackRevision[]])));
    return useResource<Revisions>({ key: `revisions ${stacks}`, load, topics: ["service"], pollMs: stacks.length > 1 ? undefined : 5000 }).data ?? new Map();
}
