// Saves data as a file. A plain link cannot, because it would not send the token.

const RELEASE_MS = 60_000;

export function saveFile(name: string, data: Blob): void {
    const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(data), download: name });
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), RELEASE_MS);
}
