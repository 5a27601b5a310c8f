// A plot over time, drawn by uPlot.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { useObservable } from "../api/observable";
import { designToken, theme } from "../app/theme";

const HEIGHT = 132;
const SPAN_S_MIN = 20;

export interface PlotProps {
    label: string;
    /** In Unix seconds. */
    times: number[];
    /** null leaves a gap. */
    series: (number | null)[][];
    format: (value: number) => string;
    /** The axis reaches at least this far, so that an idle task's noise stays flat. */
    floor: number;
    /** Steps of the axis, if they are not decimal. */
    increments?: number[];
    /** The sample under the pointer. */
    onHover: (index: number | undefined) => void;
}

function optionsOf({ series, format, floor, increments, onHover }: PlotProps, width: number): uPlot.Options {
    const axis = { stroke: designToken("--text-muted"), font: `11px ${designToken("--font")}`, ticks: { show: false } };
    const clock = (seconds: number) => new Date(seconds * 1000).toLocaleTimeString("en-GB");
    const newestPoint = { show: false, size: 6, filter: (plot: uPlot) => [plot.data[0].length - 1] };
    return {
        width,
        height: HEIGHT,
        padding: [8, 24, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false } },
        hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? undefined)] },
        scales: {
            x: { time: false, range: (plot) => { const times = plot.data[0], end = times[times.length - 1]; return [Math.min(times[0], end - SPAN_S_MIN), end]; } },
            y: { range: (_plot, _min, max) => [0, Math.max(floor, max * 1.15)] },
        },
        axes: [
            { ...axis, size: 24, space: 80, grid: { show: false }, incrs: [10, 15, 30, 60, 120, 300, 600, 1800, 3600], values: (_plot, ticks) => ticks.map(clock) },
            { ...axis, size: 72, space: 28, grid: { stroke: designToken("--line"), width: 1 }, ...increments && { incrs: increments }, values: (_plot, ticks) => ticks.map(format) },
        ],
        series: [{}, ...series.map((_, i) => {
            const color = designToken(`--series-${i + 1}`);
            return { stroke: color, width: 1.75, fill: i === 0 ? `${color}22` : undefined, dash: i === 0 ? undefined : [5, 3], points: { ...newestPoint, fill: color } };
        })],
    };
}

export function Plot(props: PlotProps) {
    const element = useRef<HTMLDivElement>(null);
    const [plot, setPlot] = useState<uPlot>();
    const currentTheme = useObservable(theme);
    const data: uPlot.AlignedData = [props.times, ...props.series];
    useEffect(() => {
        const parent = element.current as HTMLDivElement;
        const made = new uPlot(optionsOf(props, parent.clientWidth), data, parent);
        const observer = new ResizeObserver(() => made.setSize({ width: parent.clientWidth, height: HEIGHT }));
        observer.observe(parent);
        setPlot(made);
        return () => {
            observer.disconnect();
            made.destroy();
        };
    }, [currentTheme]);
    useEffect(() => plot?.setData(data), [plot, props.times.at(-1)]);
    return <div ref={element} class="plot" role="img" aria-label={props.label} />;
}
