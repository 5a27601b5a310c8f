// The differences between two specs, field by field.
import { byName } from "./format";
import { LargeInteger, jsonText } from "./json";

/** A side is undefined if the field is absent there. */
export interface Difference {
    field: string;
    before?: string;
    after?: string;
}

type Fields = Map<string, string>;

function isObject(value: unknown): value is Record<string, unknown> {
    return typeof value === "object" && value !== null && !(value instanceof LargeInteger);
}

/** What identifies an item of a list, so that one insertion does not change all that follow it. */
function keyOf(item: unknown): unknown {
    if (!isObject(item)) return undefined;
    return keyOf(item.Spec) ?? keyOf(item.File) ?? item.Name ?? item.Target ?? item.TargetPort;
}

function addList(fields: Fields, field: string, list: unknown[]): void {
    if (field.endsWith(".Env")) {
        for (const [name, ...value] of list.map((item) => String(item).split("="))) fields.set(`${field}.${name}`, value.join("="));
    } else if (list.some(isObject)) {
        const keys = list.map(keyOf);
        const areUnique = !keys.includes(undefined) && new Set(keys).size === keys.length;
        list.forEach((item, i) => addValue(fields, `${field}[${areUnique ? keys[i] : i}]`, item));
    } else if (list.length > 0) {
        fields.set(field, jsonText(list));
    }
}

function addValue(fields: Fields, field: string, value: unknown): void {
    if (Array.isArray(value)) addList(fields, field, value);
    else if (isObject(value)) for (const [key, inner] of Object.entries(value)) addValue(fields, field ? `${field}.${key}` : key, inner);
    else if (value !== null && value !== undefined) fields.set(field, String(value));
}

function fieldsOf(value: unknown): Fields {
    const fields: Fields = new Map();
    addValue(fields, "", value);
    return fields;
}

export function differences(before: unknown, after: unknown): Difference[] {
    const old = fieldsOf(before), current = fieldsOf(after);
    return [...new Set([...old.keys(), ...current.keys()])]
        .filter((field) => old.get(field) !== current.get(field))
        .sort(byName)
        .map((field) => ({ field, before: old.get(field), after: current.get(field) }));
}
