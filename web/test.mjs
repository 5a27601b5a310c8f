// node test.mjs DIRECTORY - compiles src/model/*.test.ts into DIRECTORY, and runs them with node:test.
import { readdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";

const model = join(dirname(fileURLToPath(import.meta.url)), "src/model");
const outfile = resolve(process.argv[2], "tests.mjs");
const contents = readdirSync(model).filter((name) => name.endsWith(".test.ts")).map((name) => `import "./${name}";`).join("\n");

await build({ stdin: { contents, resolveDir: model }, outfile, bundle: true, platform: "node", format: "esm", logLevel: "warning" });
await import(pathToFileURL(outfile));
