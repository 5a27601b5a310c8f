// What the console offers to the caller. The server enforces the same; this only hides what it would refuse.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Caller, Task } from "../api/types";

export interface Rights {
    /** The caller's scope; null is the whole swarm. */
    stacks: string[] | null;
    /** See what belongs to no stack: the quorum and the backups. */
    seeSwarm: boolean;
    /** Change services, stacks, secrets and configs. */
    deploy: boolean;
    /** Open terminals, manage volumes, and see the audit trail. */
    administer: boolean;
    /** Change nodes and tokens, and check hosts. */
    administerSwarm: boolean;
}

export function rightsOf({ Role: role, Stacks: stacks }: Pick<Caller, "Role" | "Stacks">): Rights {
    const seeSwarm = stacks === null, administer = role === "admin";
    return { stacks, seeSwarm, deploy: role !== "read", administer, administerSwarm: administer && seeSwarm };
}

export function mayEnter({ administer }: Rights, task: Task): boolean {
    return administer && !task.HasHostAccess;
}

/** A caller with a scope also sees external objects, which it may use but not change. An object of no stack has "". */
export function mayChange({ deploy, stacks }: Rights, stack: string): boolean {
    const covers = (entry: string) => entry.endsWith("*") ? stack.startsWith(entry.slice(0, -1)) : stack === entry;
    return deploy && (stacks === null || (stack !== "" && stacks.some(covers)));
}

export const RightsContext = createContext(rightsOf({ Role: "read", Stacks: [] }));

export function useRights(): Rights {
    return useContext(RightsContext);
}
