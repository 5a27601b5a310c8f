// Parsers of response bodies that arrive in chunks.
import { parseJson } from "./json";

type Chunks = AsyncIterable<Uint8Array>;

export async function* jsonLines<T>(chunks: Chunks): AsyncGenerator<T> {
    const decoder = new TextDecoder();
    let rest = "";
    for await (const chunk of chunks) {
        const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) if (line.trim() !== "") yield parseJson<T>(line);
    }
    if (rest.trim() !== "") yield parseJson<T>(rest);
}

export interface Frame {
    stream: number;
    text: string;
}

const FRAME_HEAD_BYTES = 8;

/** Docker's multiplexed stream. Yields the frames that each chunk completes. */
export async function* logFrames(chunks: Chunks): AsyncGenerator<Frame[]> {
    const decoder = new TextDecoder();
    let rest = new Uint8Array();
    for await (const chunk of chunks) {
        const bytes = new Uint8Array(rest.length + chunk.length);
        bytes.set(rest);
        bytes.set(chunk, rest.length);
        const view = new DataView(bytes.buffer);
        const frames: Frame[] = [];
        let at = 0;
        while (at + FRAME_HEAD_BYTES <= bytes.length) {
            const end = at + FRAME_HEAD_BYTES + view.getUint32(at + 4);
            if (end > bytes.length) break;
            frames.push({ stream: bytes[at], text: decoder.decode(bytes.subarray(at + FRAME_HEAD_BYTES, end)) });
            at = end;
        }
        rest = bytes.subarray(at);
        yield frames;
    }
}

export interface ListHead<T> {
    items: T[];
    isCut: boolean;
}

/** The first `limit` objects of a JSON array. It stops reading there, for a list of tasks can have a gigabyte. */
export async function listHead<T>(chunks: Chunks, limit: number): Promise<ListHead<T>> {
    const decoder = new TextDecoder();
    let text = "", depth = 0, count = 0, isInString = false, isEscaped = false;
    for await (const chunk of chunks) {
        const part = decoder.decode(chunk, { stream: true });
        for (let i = 0; i < part.length; i++) {
            const c = part[i];
            if (isEscaped) isEscaped = false;
            else if (c === "\\") isEscaped = true;
            else if (c === '"') isInString = !isInString;
            else if (isInString) continue;
            else if (c === "[" || c === "{") depth++;
            else if (c === "]" || c === "}") depth--;
            else if (c === "," && depth === 1 && ++count === limit) return { items: JSON.parse(`${text}${part.slice(0, i)}]`), isCut: true };
        }
        text += part;
    }
    return { items: JSON.parse(text), isCut: false };
}
