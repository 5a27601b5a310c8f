// Loads a part of the console when it is first shown, so that the first view does not wait for it.
import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Empty, Loading } from "./states";

export function lazy<Props extends object>(what: string, load: () => Promise<ComponentType<Props>>): ComponentType<Props> {
    let Loaded: ComponentType<Props> | undefined;
    return (props: Props) => {
        const [state, setState] = useState<"loading" | "loaded" | "failed">("loading");
        useEffect(() => {
            load().then((component) => { Loaded = component; setState("loaded"); }, () => setState("failed"));
        }, []);
        if (Loaded !== undefined) return <Loaded {...props} />;
        return state === "failed" ? <Empty icon="bad" title={`Cannot load ${what}`}>Reload the page: Swarm may have been upgraded.</Empty> : <Loading what={what} />;
    };
}
