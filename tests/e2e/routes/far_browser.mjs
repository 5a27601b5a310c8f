// Chromium asks echo_task.py through this host's proxy, with a round trip of 50 ms. Prints what it saw, as JSON.
import { once } from "node:events";
import net from "node:net";
import { launchBrowser } from "../console/browser.mjs";

const ONE_WAY_MS = 25;
let bytesInFlight = 0;
let mostBytesInFlight = 0;

function delay(source, sink) {
    source.on("data", (chunk) => {
        bytesInFlight += chunk.length;
        mostBytesInFlight = Math.max(mostBytesInFlight, bytesInFlight);
        setTimeout(() => {
            bytesInFlight -= chunk.length;
            sink.write(chunk);
        }, ONE_WAY_MS);
    });
    source.on("error", () => {}).on("close", () => setTimeout(() => sink.end(), ONE_WAY_MS));
}

const link = net.createServer({ noDelay: true }, (client) => {
    const proxy = net.connect({ host: "127.0.0.1", port: 443, noDelay: true });
    delay(client, proxy);
    delay(proxy, client);
});
await once(link.listen(0, "127.0.0.1"), "listening");

const browser = await launchBrowser();
const page = await browser.newPage({ ignoreHTTPSErrors: true });
await page.goto(`https://console.test:${link.address().port}/`, { timeout: 120000 });
const seen = await page.evaluate(async () => {
    const statuses = [];
    const cutUploads = Array(20).fill(["PATCH", "/drop", 8e6]); // the answer races with the body
    for (const [method, path, bytes] of [["GET", "/drop"], ["POST", "/drop", 9], ...cutUploads, ["POST", "/read", 16e6]]) {
        const body = bytes && new Blob([new Uint8Array(bytes)]);
        statuses.push(await fetch(path, { method, body }).then((response) => response.status, String));
    }
    return { statuses, protocol: performance.getEntriesByType("navigation")[0].nextHopProtocol };
});
await browser.close();
link.close();
console.log(JSON.stringify({ ...seen, mostBytesInFlight }));
