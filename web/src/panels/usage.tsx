// Plots of CPU, memory and network. The swarm keeps no history: they show what this tab has sampled.
import { useState } from "preact/hooks";
import { get, path } from "../api/client";
import { useResource } from "../api/resource";
import { bytes, percent, plural, sentence, visible } from "../model/format";
import { lazy } from "../ui/lazy";
import type { PlotProps } from "../ui/plot";
import { Notice } from "../ui/states";

const SAMPLE_MS = 2000;
const HISTORY_S = 900;
const GAP_S = 30;
const BYTE_STEPS = Array.from({ length: 50 }, (_, i) => 2 ** i);

const Plot = lazy<PlotProps>("the plot", async () => (await import("../ui/plot")).Plot);

interface Usage {
    NanoCPUs: number;
    MemoryBytes: number;
    RxBytesPerSecond: number;
    TxBytesPerSecond: number;
}

interface Stats {
    Time: string;
    Total: Usage;
    Counts: { Errors: number };
}

interface History {
    /** A sample without `usage` marks a time in which nothing was sampled. */
    samples: { time: number; usage?: Usage }[];
    missingNodes: number;
}

interface Metric extends Pick<PlotProps, "format" | "floor" | "increments"> {
    title: string;
    hint: string;
    series: { name?: string; of: (usage: Usage) => number }[];
}

const METRICS: Metric[] = [
    { title: "CPU", hint: "100% is one core", format: percent, floor: 2, series: [{ of: (usage) => usage.NanoCPUs / 1e7 }] },
    { title: "Memory", hint: "", format: bytes, floor: 2 ** 20, increments: BYTE_STEPS, series: [{ of: (usage) => usage.MemoryBytes }] },
    {
        title: "Network", hint: "", format: (n) => `${bytes(n)}/s`, floor: 2 ** 11, increments: BYTE_STEPS,
        series: [{ name: "in", of: (usage) => usage.RxBytesPerSecond }, { name: "out", of: (usage) => usage.TxBytesPerSecond }],
    },
];

function withSample(history: History | undefined, stats: Stats): History {
    const time = Date.parse(stats.Time) / 1000;
    const samples = (history?.samples ?? []).filter((sample) => sample.time < time && sample.time > time - HISTORY_S);
    const last = samples.at(-1);
    if (last !== undefined && time - last.time > GAP_S) samples.push({ time: last.time + 1 });
    return { samples: [...samples, { time, usage: stats.Total }], missingNodes: stats.Counts.Errors };
}

function MetricCard({ metric: { title, hint, series, ...axis }, samples }: { metric: Metric; samples: History["samples"] }) {
    const [hovered, setHovered] = useState<number>();
    const usage = samples.at(hovered ?? -1)?.usage;
    return (
        <li class="card metric">
            <div class="spread"><span class="muted">{title}</span><small class="muted">{hint}</small></div>
            <div class="legend">
                {series.map(({ name, of }, i) => (
                    <span class={name && `key series-${i + 1}`}><strong>{usage ? axis.format(of(usage)) : "–"}</strong>{name}</span>
                ))}
            </div>
            {samples.length > 0 && (
                <Plot {...axis} label={`${title} over time`} onHover={setHovered} times={samples.map((sample) => sample.time)}
                    series={series.map(({ of }) => samples.map((sample) => (sample.usage ? of(sample.usage) : null)))} />
            )}
        </li>
    );
}

export function UsagePlots({ of, id }: { of: "service" | "stack" | "node" | "task"; id: string }) {
    const key = path`/swarm.v1/stats?${of}=${id}&limit=0`;
    const { data, error } = useResource<History>({ key, pollMs: SAMPLE_MS, load: async (signal, history) => withSample(history, await get(key, signal)) });
    return (
        <>
            <ul class="metrics" aria-label="Resource usage">{METRICS.map((metric) => <MetricCard key={metric.title} metric={metric} samples={data?.samples ?? []} />)}</ul>
            {error && <Notice tone="warn" title="The plots are interrupted.">{sentence(visible(error.message))}</Notice>}
            {!error && data !== undefined && data.missingNodes > 0 && <Notice tone="warn">The plots lack the tasks of {plural(data.missingNodes, "node")} that did not answer.</Notice>}
        </>
    );
}
