// JSON that keeps 64-bit integers. JSON.parse() rounds those above 2^53, so a spec that is sent back would change.

/** Counts as the nearest number, and is written with all its digits. */
export class LargeInteger extends Number {
    constructor(readonly digits: string) {
        super(digits);
    }

    override toString(): string {
        return this.digits;
    }
}

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Stands before the digits while they pass through JSON's own functions as a string. A user's text cannot guess it. */
const MARK = `integer-${Math.random().toString(36).slice(2)}:`;

function isLarge(token: string): boolean {
    return /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
}

export function parseJson<T>(text: string): T {
    if (!/[:,[]\s*-?\d{16}/.test(text)) return JSON.parse(text);
    const marked = text.replace(STRING_OR_NUMBER, (token) => (isLarge(token) ? `"${MARK}${token}"` : token));
    return JSON.parse(marked, (_, value) => (typeof value === "string" && value.startsWith(MARK) ? new LargeInteger(value.slice(MARK.length)) : value));
}

export function jsonText(value: unknown, indent?: number): string {
    const marked = JSON.stringify(value, (_, inner) => (inner instanceof LargeInteger ? MARK + inner.digits : inner), indent);
    return marked.replace(new RegExp(`"${MARK}(-?\\d+)"`, "g"), "$1");
}

export function incremented(n: number | LargeInteger): LargeInteger {
    return new LargeInteger(String(BigInt(n.toString()) + 1n));
}
