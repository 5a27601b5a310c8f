// Base64 as the API uses it: of bytes, or of text in UTF-8.

export function toBase64(data: Uint8Array | string): string {
    const bytes = typeof data === "string" ? new TextEncoder().encode(data) : data;
    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

export function textFromBase64(base64: string): string {
    return new TextDecoder().decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
}
