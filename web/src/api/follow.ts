// Keeps a stream open while the tab is visible. A browser has six connections to a host for all its tabs, so a
// hidden tab must not hold any.
import { type ApiError, asError } from "./client";

const RETRY_MS_MIN = 1000;
const RETRY_MS_MAX = 10_000;

/** Runs `read` again whenever it ends, and reports each failure. Returns the function that stops it. */
export function follow(read: (signal: AbortSignal) => Promise<void>, onEnd: (error?: ApiError) => void): () => void {
    let connection: AbortController | undefined;
    let timer: number | undefined;
    let retryMs = RETRY_MS_MIN;

    function close() {
        clearTimeout(timer);
        connection?.abort();
    }

    async function open() {
        close();
        if (document.hidden) return;
        const { signal } = (connection = new AbortController());
        const began = performance.now();
        const error = await read(signal).then(() => undefined, asError);
        if (signal.aborted) return;
        onEnd(error);
        retryMs = performance.now() - began > RETRY_MS_MAX ? RETRY_MS_MIN : Math.min(retryMs * 1.5, RETRY_MS_MAX);
        timer = setTimeout(open, retryMs);
    }

    document.addEventListener("visibilitychange", open);
    void open();
    return () => {
        document.removeEventListener("visibilitychange", open);
        close();
    };
}
