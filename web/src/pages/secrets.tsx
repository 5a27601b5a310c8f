// Secrets and configs. The API never returns a secret's data, and the form forgets what it has sent.
import { useState } from "preact/hooks";
import { ApiError, path, send } from "../api/client";
import { useResource } from "../api/resource";
import { type Labels, STACK_LABEL, type Service } from "../api/types";
import { mayChange, useRights } from "../app/rights";
import { href } from "../app/router";
import { textFromBase64, toBase64 } from "../model/base64";
import { byName, capitalized, count, plural, visible } from "../model/format";
import { StackLink } from "../panels/names";
import { Dialog, Field, FormButton, textOf } from "../ui/dialog";
import { Card, Page } from "../ui/page";
import { Await, Empty } from "../ui/states";
import { Table } from "../ui/table";
import { None, Output, Time } from "../ui/text";

const FILE_BYTES_MAX = 2 ** 21;
const USERS_SHOWN = 5;

type Kind = "secret" | "config";

interface Item {
    ID: string;
    UpdatedAt: string;
    Spec: { Name: string; Labels?: Labels | null; Data?: string };
}

function stackOf(item: Item): string {
    return item.Spec.Labels?.[STACK_LABEL] ?? "";
}

/** The services that use each secret and config, by its ID. */
function usersOf(services: Service[]): Map<string, Service[]> {
    const users = new Map<string, Service[]>();
    for (const service of services) {
        const { Secrets: secrets = [], Configs: configs = [] } = service.Spec.TaskTemplate.ContainerSpec ?? {};
        for (const id of new Set([...secrets.map((s) => s.SecretID), ...configs.map((c) => c.ConfigID)])) {
            if (!users.get(id)?.push(service)) users.set(id, [service]);
        }
    }
    return users;
}

async function setData(kind: Kind, name: string, form: FormData): Promise<string> {
    const file = form.get("file") as File, stack = textOf(form, "stack");
    if (file.size > FILE_BYTES_MAX) throw new ApiError(413, `the file is too large for a ${kind}`);
    const data = file.name !== "" ? new Uint8Array(await file.arrayBuffer()) : String(form.get("data")).replaceAll("\r\n", "\n");
    const body = { Name: name, Data: toBase64(data), Labels: stack === "" ? undefined : { [STACK_LABEL]: stack } };
    const { Changed, Services } = await send<{ Changed: boolean; Services: unknown[] }>("POST", path`/swarm.v1/${kind}s/set`, body);
    if (!Changed) return `${name} already has this data.`;
    return Services.length > 0 ? `${name} is saved, and is being rolled out to ${plural(Services.length, "service")}.` : `${name} is saved.`;
}

function DataFields({ kind }: { kind: Kind }) {
    return (
        <>
            <Field label="Data" hint={kind === "secret" && "It cannot be read back."}>
                <textarea name="data" rows={4} class={kind === "secret" ? "masked" : undefined} spellcheck={false} autocomplete="off" autocapitalize="off" />
            </Field>
            <Field label="Or a file"><input name="file" type="file" /></Field>
        </>
    );
}

function ConfigButton({ config: { Spec: spec } }: { config: Item }) {
    const [isOpen, setOpen] = useState(false);
    return (
        <>
            <button type="button" aria-haspopup="dialog" onClick={() => setOpen(true)}>View</button>
            {isOpen && (
                <Dialog title={spec.Name} onClose={() => setOpen(false)}>
                    <Output label="Data" text={textFromBase64(spec.Data ?? "")} />
                    <div class="actions"><button type="button" onClick={() => setOpen(false)}>Close</button></div>
                </Dialog>
            )}
        </>
    );
}

function ItemActions({ kind, item, isUsed }: { kind: Kind; item: Item; isUsed: boolean }) {
    const isChangeable = mayChange(useRights(), stackOf(item));
    const name = item.Spec.Name;
    return (
        <>
            {kind === "config" && <ConfigButton config={item} />}
            {isChangeable && !name.includes("@") && (
                <FormButton label="Rotate" title={`Rotate ${name}`} action={(form) => setData(kind, name, form)}>
                    <p>The services that use it get the new data.</p><DataFields kind={kind} />
                </FormButton>
            )}
            {isChangeable && !isUsed && (
                <FormButton label="Remove" look="danger" title={`Remove ${name}?`} action={() => send("DELETE", path`/${kind}s/${item.ID}`).then(() => `${name} is removed.`)}>
                    <p>Its data is deleted. This cannot be undone.</p>
                </FormButton>
            )}
        </>
    );
}

function Users({ services = [] }: { services?: Service[] }) {
    if (services.length === 0) return <None />;
    return (
        <span class="legend">
            {services.slice(0, USERS_SHOWN).map((service) => <a href={href("services", service.ID)}>{service.Spec.Name}</a>)}
            {services.length > USERS_SHOWN && `and ${count(services.length - USERS_SHOWN)} more`}
        </span>
    );
}

function ItemCard({ kind, users }: { kind: Kind; users?: Map<string, Service[]> }) {
    const { deploy, stacks } = useRights();
    const items = useResource<Item[]>({ key: `/${kind}s`, topics: [kind] });
    const create = (form: FormData) => {
        const name = textOf(form, "name");
        if (items.data?.some((item) => item.Spec.Name === name)) throw new ApiError(409, `the ${kind} ${name} exists: rotate it, or choose another name`);
        return setData(kind, name, form);
    };
    const button = deploy && (
        <FormButton label={`New ${kind}`} confirm="Create" icon="plus" title={`New ${kind}`} action={create}>
            <Field label="Name"><input name="name" required autocomplete="off" autocapitalize="off" spellcheck={false} /></Field>
            {stacks !== null && <Field label="Stack" hint={`Your token covers ${stacks.join(", ")}. Begin the name with the stack's, and an underscore.`}><input name="stack" required /></Field>}
            <DataFields kind={kind} />
        </FormButton>
    );
    return (
        <Card title={`${capitalized(kind)}s`} actions={button}>
            <Await resource={items} what={`the ${kind}s`}>
                {(rows) => (
                    <Table noun={`${kind}s`} rows={[...rows].sort((a, b) => byName(a.Spec.Name, b.Spec.Name))} rowKey={(item) => item.ID}
                        searchText={rows.length > 10 ? (item) => `${item.Spec.Name} ${stackOf(item)}` : undefined}
                        empty={<Empty icon="secrets" title={`No ${kind}s`}>Declare them under <code>{kind}s</code> in a stack file{deploy && ", or create one here"}.</Empty>}
                        columns={[
                            { title: "Name", sortKey: (item) => item.Spec.Name, cell: (item) => <strong>{visible(item.Spec.Name)}</strong> },
                            { title: "Stack", sortKey: stackOf, cell: (item) => <StackLink name={stackOf(item)} /> },
                            { title: "Used by", cell: (item) => <Users services={users?.get(item.ID)} /> },
                            { title: "Changed", sortKey: (item) => item.UpdatedAt, cell: (item) => <Time at={item.UpdatedAt} /> },
                            (deploy || kind === "config") && { title: "Actions", kind: "actions", cell: (item) => <ItemActions kind={kind} item={item} isUsed={users?.has(item.ID) ?? true} /> },
                        ]} />
                )}
            </Await>
        </Card>
    );
}

export function SecretsPage() {
    const services = useResource<Service[]>({ key: "/services", topics: ["service"], pollMs: 60_000 }).data;
    const users = services && usersOf(services);
    return (
        <Page title="Secrets and configs" summary="Files that the swarm gives to tasks. The data of a secret is never shown.">
            <ItemCard kind="secret" users={users} />
            <ItemCard kind="config" users={users} />
        </Page>
    );
}
