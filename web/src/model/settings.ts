// The parts of a service's spec that its form edits. Whatever the form does not show passes through unchanged.
import type { Mount, Port, ServiceSpec } from "../api/types";
import { jsonText } from "./json";

/** Without a value it is a bare name, which unsets the image's variable. */
export interface Variable {
    name: string;
    value?: string;
}

export const AMOUNTS = [
    { label: "CPU limit", of: "Limits", key: "NanoCPUs", unit: 1e9 },
    { label: "Memory limit (MiB)", of: "Limits", key: "MemoryBytes", unit: 2 ** 20 },
    { label: "Process limit", of: "Limits", key: "Pids", unit: 1 },
    { label: "Reserved CPUs", of: "Reservations", key: "NanoCPUs", unit: 1e9 },
    { label: "Reserved memory (MiB)", of: "Reservations", key: "MemoryBytes", unit: 2 ** 20 },
] as const;

export interface Settings {
    variables: Variable[];
    mounts: Mount[];
    ports: Port[];
    /** One for each of AMOUNTS, as it is typed; "" is none. */
    limits: string[];
}

function variableOf(text: string): Variable {
    const at = text.indexOf("=");
    return at < 0 ? { name: text } : { name: text.slice(0, at), value: text.slice(at + 1) };
}

export function settingsOf({ TaskTemplate: { ContainerSpec: container, Resources: resources }, EndpointSpec: endpoint }: ServiceSpec): Settings {
    return {
        variables: (container?.Env ?? []).map(variableOf),
        mounts: container?.Mounts ?? [],
        ports: endpoint?.Ports ?? [],
        limits: AMOUNTS.map(({ of, key, unit }) => String((resources?.[of]?.[key] ?? 0) / unit || "")),
    };
}

export function changedParts(before: Settings, after: Settings): (keyof Settings)[] {
    return (["variables", "mounts", "ports", "limits"] as const).filter((part) => jsonText(before[part]) !== jsonText(after[part]));
}

/** A row keeps all that it had while its type is changed, but the options of one type are refused with another. */
function mountOf(row: Mount): Mount {
    const fits = (key: string) => (key.endsWith("Options") ? key.toLowerCase() === `${row.Type}options` : key !== "Source" || row.Type !== "tmpfs");
    return { ...Object.fromEntries(Object.entries(row).filter(([key]) => fits(key))), Type: row.Type, Target: row.Target };
}

/** Writes into `spec` what differs between `before` and `after`. Throws if somebody else has changed the same part. */
export function applySettings(spec: ServiceSpec, before: Settings, after: Settings): void {
    const parts = changedParts(before, after), task = spec.TaskTemplate, container = task.ContainerSpec;
    const conflict = changedParts(before, settingsOf(spec)).find((part) => parts.includes(part));
    if (conflict) throw new Error(`somebody has changed the ${conflict} since this form was opened, so nothing was saved: reset the form to see them`);
    if (container && parts.includes("variables")) container.Env = after.variables.map(({ name, value }) => (value === undefined ? name : `${name}=${value}`));
    if (container && parts.includes("mounts")) container.Mounts = after.mounts.map(mountOf);
    if (parts.includes("ports")) spec.EndpointSpec = { ...spec.EndpointSpec, Ports: after.ports };
    AMOUNTS.forEach(({ of, key, unit }, i) => {
        if (after.limits[i] === before.limits[i]) return;
        task.Resources = { ...task.Resources, [of]: { ...task.Resources?.[of], [key]: Math.round(Number(after.limits[i]) * unit) || undefined } };
    });
}
