// Requests to the API of the page's own origin, with the session's bearer token.
import { readToken, rejectToken } from "./token";

/** `status` is the HTTP status, or 0 if there was no response. */
export class ApiError extends Error {
    constructor(readonly status: number, message: string, readonly body: Record<string, unknown> = {}) {
        super(message);
    }
}

export function asError(thrown: unknown): ApiError {
    if (thrown instanceof ApiError) return thrown;
    return new ApiError(0, thrown instanceof Error ? thrown.message : String(thrown));
}

/** A template tag that escapes each value, so that a name cannot change the route. */
export function path(parts: TemplateStringsArray, ...values: (string | number)[]): string {
    return parts.reduce((whole, part, i) => {
        // Browsers resolve these two segments even if they are escaped.
        if (values[i - 1] === "." || values[i - 1] === "..") throw new ApiError(400, `"${values[i - 1]}" is not a valid name`);
        return whole + encodeURIComponent(values[i - 1]) + part;
    });
}

async function errorOf(response: Response): Promise<ApiError> {
    const body: { message?: string } = await response.json().catch(() => null) ?? {};
    const message = body.message?.replace(/^rpc error: code = \w+ desc = /, ""); // Docker's prefix tells a person nothing
    return new ApiError(response.status, message ?? `the server answered with status ${response.status}`, body);
}

interface RequestOptions {
    body?: unknown;
    signal?: AbortSignal;
}

/** Resolves when the head of a successful response has arrived. Throws ApiError. */
export async function request(method: string, url: string, { body, signal }: RequestOptions = {}): Promise<Response> {
    const headers = new Headers();
    const token = readToken();
    if (token !== null) headers.set("Authorization", `Bearer ${token}`);
    if (body !== undefined) headers.set("Content-Type", "application/json");
    let response: Response;
    try {
        response = await fetch(url, { method, headers, signal, body: JSON.stringify(body), cache: "no-store" });
    } catch {
        throw new ApiError(0, "the server does not answer");
    }
    if (response.ok) return response;
    const error = await errorOf(response);
    if (response.status === 401 && token === readToken()) rejectToken(error.message);
    throw error;
}

export async function get<T>(url: string, signal?: AbortSignal): Promise<T> {
    return (await request("GET", url, { signal })).json();
}

/** The result is undefined if the response has no body. */
export async function send<T = undefined>(method: "POST" | "DELETE", url: string, body?: unknown): Promise<T> {
    const text = await (await request(method, url, { body })).text();
    return text.trim() === "" ? (undefined as T) : JSON.parse(text);
}

/** Leaving the loop closes the connection. */
export async function* chunksOf(response: Response): AsyncGenerator<Uint8Array> {
    const reader = response.body?.getReader();
    if (reader === undefined) return;
    try {
        for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
    } catch {
        throw new ApiError(0, "the connection was lost");
    } finally {
        reader.cancel().catch(() => undefined); // it has ended already
    }
}
