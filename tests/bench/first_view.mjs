// node first_view.mjs ADDRESS [ROUNDS] - prints, for each round, the milliseconds from the navigation until the
// console's first view is painted with its nodes and services. ADDRESS is what `swarm ui` prints. Each round has an
// empty cache. With CONSOLE_SCREENSHOTS=FOLDER it saves the view.
import { launchBrowser } from "../e2e/console/browser.mjs";

const [address, rounds = 5] = process.argv.slice(2);

function noteFirstView() {
    globalThis.firstViewMs = new Promise((resolve) => {
        new MutationObserver((_, observer) => {
            if (document.querySelector('.tiles[aria-busy="false"]') === null) return;
            observer.disconnect();
            requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
        }).observe(document, { subtree: true, childList: true, attributes: true });
    });
}

const browser = await launchBrowser();
try {
    for (let round = 0; round < Number(rounds); round++) {
        const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 1360, height: 860 } });
        await page.addInitScript(noteFirstView);
        await page.goto(address);
        await page.locator(".node-map, .node-cards").first().waitFor();
        const ms = await page.evaluate(() => globalThis.firstViewMs);
        if (await page.getByText("Cannot load").count() > 0) throw new Error(await page.getByRole("main").innerText());
        console.log(Math.round(ms));
        if (process.env.CONSOLE_SCREENSHOTS) {
            await page.locator(".icon-busy").last().waitFor({ state: "detached" });
            await page.screenshot({ path: `${process.env.CONSOLE_SCREENSHOTS}/first-view.png` });
        }
        await page.close();
    }
} finally {
    await browser.close();
}
