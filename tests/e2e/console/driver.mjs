// Runs scenarios in one browser. Reads the lab's description as a line of JSON, then a scenario's name on each line, and
// answers each with a line: a JSON array of what went wrong.
import { createInterface } from "node:readline";
import { launchBrowser } from "./browser.mjs";
import * as scenarios from "./scenarios.mjs";
import { Visit } from "./visit.mjs";

const browser = await launchBrowser();
let setup;
for await (const line of createInterface({ input: process.stdin })) {
    if (setup === undefined) {
        setup = JSON.parse(line);
        continue;
    }
    const visit = await Visit.begin(browser, setup);
    try {
        await scenarios[line](visit);
    } catch (error) {
        visit.problems.push(error.stack, `the page shows:\n${await visit.page.locator("body").innerText()}`);
        await visit.screenshot(`failed-${line}`);
    }
    console.log(JSON.stringify(visit.problems));
    await visit.page.context().close();
}
await browser.close();
