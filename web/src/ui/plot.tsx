// A plot over time, drawn by uPlot.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { useObservable } from "../api/observable";
import { designToken, theme } from "../app/theme";
import type { Mark } from "../model/marks";

const HEIGHT = 132;
const SPAN_S_MIN = 20;
const DAY_S = 86_400;

export interface PlotProps {
    label: string;
    /** In Unix seconds. */
    times: number[];
    /** null leaves a gap. The plot is drawn again when this is another array. */
    series: (number | null)[][];
    format: (value: number) => string;
    /** The axis reaches at least this far, so that an idle task's noise stays flat. */
    floor: number;
    /** Steps of the axis, if they are not decimal. */
    increments?: number[];
    /** For rare events: each sample above 0 gets a point. */
    isSparse?: boolean;
    marks?: Mark[];
    /** The sample under the pointer. */
    onHover: (index: number | undefined) => void;
}

/** An outage is a band, a deploy a line, and a crash a triangle; of repeated ones, the first and the last. What follows the last sample is at the edge. */
function drawMarks(plot: uPlot, marks: Mark[]): void {
    const { ctx, bbox: { left, top, width, height } } = plot, px = uPlot.pxRatio;
    const x = (time: number) => Math.min(Math.max(plot.valToPos(time, "x", true), left), left + width);
    const colors = { deploy: designToken("--good-mark"), crash: designToken("--warn-mark"), outage: `${designToken("--bad-mark")}38` };
    ctx.save();
    for (const { kind, from, to } of marks) {
        ctx.fillStyle = colors[kind];
        if (kind === "outage") ctx.fillRect(x(from), top, Math.max(x(to) - x(from), 2 * px), height);
        for (const time of [from, to].filter((time) => time >= (plot.scales.x.min ?? 0))) {
            if (kind === "deploy") ctx.fillRect(Math.round(x(time)), top, px, height);
            if (kind === "crash") ctx.fill(new Path2D(`M${x(time) - 4 * px} ${top - 6 * px}h${8 * px}l${-4 * px} ${7 * px}z`));
        }
    }
    ctx.restore();
}

/** A sample with no neighbour has no line, so it gets a point, as the newest does. */
function pointsOf(plot: uPlot, series: number, isSparse = false): number[] {
    const values = Array.from(plot.data[series]);
    const isAlone = (i: number) => i === values.length - 1 || (values[i - 1] ?? values[i + 1] ?? null) === null;
    return values.flatMap((value, i) => (value !== null && (isAlone(i) || (isSparse && value !== 0)) ? [i] : []));
}

function tickText(seconds: number, stepS: number): string {
    const date = new Date(seconds * 1000);
    if (stepS >= DAY_S) return date.toLocaleDateString("en-GB", { day: "numeric", month: "short" });
    return date.toLocaleTimeString("en-GB", { timeStyle: stepS < 60 ? "medium" : "short" });
}

function optionsOf(latest: { current: PlotProps }, width: number): uPlot.Options {
    const { series, format, floor, increments, isSparse, onHover } = latest.current;
    const axis = { stroke: designToken("--text-muted"), font: `11px ${designToken("--font")}`, ticks: { show: false } };
    return {
        width,
        height: HEIGHT,
        padding: [8, 24, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false } },
        hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? undefined)], drawAxes: [(plot) => drawMarks(plot, latest.current.marks ?? [])] },
        scales: {
            x: { range: (plot) => { const times = plot.data[0], end = times[times.length - 1]; return [Math.min(times[0], end - SPAN_S_MIN), end]; } },
            y: { range: (_plot, _min, max) => [0, Math.max(floor, max * 1.15)] },
        },
        axes: [
            { ...axis, size: 24, space: 64, grid: { show: false }, values: (_plot, ticks, _axis, _space, step) => ticks.map((tick) => tickText(tick, step)) },
            { ...axis, size: 72, space: 28, grid: { stroke: designToken("--line"), width: 1 }, ...increments && { incrs: increments }, values: (_plot, ticks) => ticks.map(format) },
        ],
        series: [{}, ...series.map((_, i) => {
            const color = designToken(`--series-${i + 1}`);
            return { stroke: color, width: 1.75, fill: i === 0 ? `${color}22` : undefined, dash: i === 0 ? undefined : [5, 3], points: { show: false, size: 6, filter: (plot: uPlot, index: number) => pointsOf(plot, index, isSparse), fill: color } };
        })],
    };
}

export function Plot(props: PlotProps) {
    const element = useRef<HTMLDivElement>(null);
    const [plot, setPlot] = useState<uPlot>();
    const currentTheme = useObservable(theme);
    const latest = useRef(props);
    latest.current = props;
    const data: uPlot.AlignedData = [props.times, ...props.series];
    useEffect(() => {
        const parent = element.current as HTMLDivElement;
        const made = new uPlot(optionsOf(latest, parent.clientWidth), data, parent);
        const observer = new ResizeObserver(() => made.setSize({ width: parent.clientWidth, height: HEIGHT }));
        observer.observe(parent);
        setPlot(made);
        return () => {
            observer.disconnect();
            made.destroy();
        };
    }, [currentTheme]);
    useEffect(() => plot?.setData(data), [plot, props.series]);
    return <div ref={element} class="plot" role="img" aria-label={props.label} />;
}
