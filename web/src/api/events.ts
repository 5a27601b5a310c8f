// The tab's one event stream. Events carry no state: they say which resources to read again.
import { jsonLines } from "../model/streams";
import { chunksOf, path, request } from "./client";
import { follow } from "./follow";
import { Observable } from "./observable";
import { invalidate } from "./resource";

interface SwarmEvent {
    Type: string;
    Actor: { ID: string };
}

const FILTERS = JSON.stringify({ type: ["node", "service", "task", "network", "volume", "secret", "config"] });

export const eventStream = new Observable<"connecting" | "open" | "broken">("connecting");

/** Returns the function that closes the stream. */
export function watchEvents(): () => void {
    return follow(async (signal) => {
        const response = await request("GET", path`/events?filters=${FILTERS}`, { signal });
        eventStream.set("open");
        invalidate(); // for what happened while there was no stream
        for await (const event of jsonLines<SwarmEvent>(chunksOf(response))) {
            invalidate(event.Type);
            invalidate(`${event.Type}:${event.Actor.ID}`);
        }
    }, () => eventStream.set("broken"));
}
