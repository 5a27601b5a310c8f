// The buttons that change a service.
import { type ApiError, asError, get, path, send } from "../api/client";
import type { Service, ServiceSpec } from "../api/types";
import { navigate } from "../app/router";
import { imageName, plural, sentence } from "../model/format";
import { updateHealth } from "../model/health";
import { Field, FormButton, textOf } from "../ui/dialog";
import { showToast } from "../ui/toasts";

const ATTEMPTS = 3;

interface Distribution {
    Descriptor: { digest: string };
    Platforms?: { architecture?: string; os?: string }[] | null;
}

/** Makes a change to the service as it is now. A rolling update changes its version all the time, so this tries again. */
export async function changeService<T>(id: string, change: (service: Service) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
        try {
            return await change(await get<Service>(path`/services/${id}`));
        } catch (thrown) {
            if (attempt === ATTEMPTS || !asError(thrown).message.includes("out of sequence")) throw thrown;
        }
    }
}

async function updateSpec(id: string, edit: (spec: ServiceSpec) => void): Promise<void> {
    const answer = await changeService(id, ({ Spec: spec, Version: version }) => {
        edit(spec);
        return send<{ Warnings?: string[] | null }>("POST", path`/services/${id}/update?version=${version.Index}`, spec);
    });
    for (const warning of answer.Warnings ?? []) showToast("warn", sentence(warning));
}

/** Undefined if the registry cannot say, as when it wants a login. An image that does not exist is an error. */
async function lookUpImage(image: string): Promise<Distribution | undefined> {
    const name = image.split("/").map((part) => path`${part}`).join("/");
    return get<Distribution>(`/distribution/${name}/json`).catch((error: ApiError) => {
        if (error.status === 400 || error.body.Missing === true) throw error;
        showToast("warn", `The image is not pinned to a digest, so nodes may run different versions of it. ${sentence(error.message)}`);
        return undefined;
    });
}

async function setImage(id: string, image: string): Promise<string> {
    const found = await lookUpImage(image);
    await updateSpec(id, ({ TaskTemplate: task }) => {
        task.ContainerSpec = { ...task.ContainerSpec, Image: found && !image.includes("@") ? `${image}@${found.Descriptor.digest}` : image };
        if (found?.Platforms?.length) {
            task.Placement = { ...task.Placement, Platforms: found.Platforms.map((p) => ({ Architecture: p.architecture, OS: p.os })) };
        }
    });
    return `The service now has the image ${image}.`;
}

async function scale(id: string, replicas: number): Promise<string> {
    await updateSpec(id, (spec) => void (spec.Mode.Replicated = { Replicas: replicas }));
    return `The service is scaled to ${plural(replicas, "replica")}.`;
}

async function restart(id: string): Promise<string> {
    await updateSpec(id, ({ TaskTemplate: task }) => void (task.ForceUpdate = (task.ForceUpdate ?? 0) + 1));
    return "The tasks are being replaced.";
}

/** With the version that the user saw: a second rollback would undo the first. */
async function rollBack({ ID: id, Version: version, Spec: spec }: Service): Promise<string> {
    await send("POST", path`/services/${id}/update?version=${version.Index}&rollback=previous`, spec);
    return "The rollback has begun.";
}

async function remove({ ID: id, Spec: spec }: Service): Promise<string> {
    await send("DELETE", path`/services/${id}`);
    navigate("services");
    return `${spec.Name} is removed.`;
}

export function ServiceActions({ service }: { service: Service }) {
    const { ID: id, Spec: { Name: name, Mode: mode, TaskTemplate: task }, PreviousSpec: previous } = service;
    return (
        <>
            <FormButton label="Update image" confirm="Update" look="primary" title={`Update ${name}`} action={(form) => setImage(id, textOf(form, "image"))}>
                <Field label="Image" hint="The tag is pinned to its present digest. Tasks are replaced as the service's update settings say.">
                    <input name="image" required spellcheck={false} autocapitalize="off" defaultValue={imageName(task.ContainerSpec?.Image ?? "")} />
                </Field>
            </FormButton>
            {mode.Replicated && (
                <FormButton label="Scale" title={`Scale ${name}`} action={(form) => scale(id, Number(textOf(form, "replicas")))}>
                    <Field label="Replicas"><input name="replicas" type="number" min={0} required defaultValue={String(mode.Replicated.Replicas)} /></Field>
                </FormButton>
            )}
            <FormButton label="Restart" title={`Restart ${name}?`} action={() => restart(id)}><p>All tasks are replaced in a rolling update.</p></FormButton>
            {previous && !updateHealth(service.UpdateStatus?.State) && (
                <FormButton label="Roll back" title={`Roll back ${name}?`} action={() => rollBack(service)}>
                    <p>The service returns to its previous spec, with the image <code>{imageName(previous.TaskTemplate.ContainerSpec?.Image ?? "")}</code>. The tab Revisions shows the differences.</p>
                </FormButton>
            )}
            <FormButton label="Remove" look="danger" title={`Remove ${name}?`} action={() => remove(service)}>
                <p>Its tasks stop, and its logs and history are lost. Its volumes stay.</p>
            </FormButton>
        </>
    );
}
