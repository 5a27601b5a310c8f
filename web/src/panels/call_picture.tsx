// Who may call whom, as a picture: callers on the left, the services that they may call on the right.
import { useId, useState } from "preact/hooks";
import { Observable, useObservable } from "../api/observable";
import { ANYONE, type Call, type CallGraph, type Endpoint } from "../model/calls";
import { count, sum, visible } from "../model/format";

const BOX_HEIGHT = 44, ROW_HEIGHT = 56, HUB_HEIGHT = 30;
const WIDE = { width: 880, boxWidth: 220, hubWidth: 104, hubLabel: "any member" };
const NARROW = { width: 400, boxWidth: 136, hubWidth: 40, hubLabel: "any" };

const narrowScreen = matchMedia("(max-width: 44rem)");
const geometry = new Observable(narrowScreen.matches ? NARROW : WIDE);
narrowScreen.addEventListener("change", () => geometry.set(narrowScreen.matches ? NARROW : WIDE));

/** The end of a name tells more than its stack's prefix. */
function shortened(text: string, length: number): string {
    const characters = [...visible(text)];
    return characters.length > length ? `${characters.slice(0, 4).join("")}…${characters.slice(5 - length).join("")}` : characters.join("");
}

function curve(x1: number, y1: number, x2: number, y2: number): string {
    const middle = (x1 + x2) / 2;
    return `M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${x2} ${y2}`;
}

/** The middle of each endpoint's box, with the column centered in `height`. */
function layOut(endpoints: Endpoint[], height: number): Map<string, number> {
    const top = (height - endpoints.length * ROW_HEIGHT) / 2;
    return new Map(endpoints.map(({ key }, i) => [key, top + (i + 0.5) * ROW_HEIGHT]));
}

/** As near to `ideal` as it can be without lying on an arrow, which would seem to pass through it. */
function placeHub(ideal: number, arrows: number[][], height: number): number {
    const candidates = Array.from({ length: (height - HUB_HEIGHT) / 4 }, (_, i) => HUB_HEIGHT / 2 + 4 * i);
    const isClear = (y: number) => arrows.every(([from, to]) => Math.abs((from + to) / 2 - y) > HUB_HEIGHT * 0.8 + Math.abs(from - to) / 5);
    return candidates.filter(isClear).sort((a, b) => Math.abs(a - ideal) - Math.abs(b - ideal))[0] ?? ideal;
}

function Box({ endpoint: { label, note }, x, y, look, onPoint }: { endpoint: Endpoint; x: number; y: number; look: string; onPoint: () => void }) {
    const { boxWidth } = useObservable(geometry);
    return (
        <g class={`box ${look}`} transform={`translate(${x} ${y - BOX_HEIGHT / 2})`} onPointerEnter={onPoint}>
            <title>{visible(`${label} ${note}`)}</title>
            <rect width={boxWidth} height={BOX_HEIGHT} rx={8} />
            <text x={12} y={note ? 19 : 27}>{shortened(label, Math.floor(boxWidth / 8.4))}</text>
            {note && <text class="note" x={12} y={35}>{shortened(note, Math.floor(boxWidth / 6.4))}</text>}
        </g>
    );
}

export function CallPicture({ graph: { callers, callees, calls }, label }: { graph: CallGraph; label: string }) {
    const id = useId();
    const { width, boxWidth, hubWidth, hubLabel } = useObservable(geometry);
    const hubX = (width - hubWidth) / 2, rightX = width - boxWidth;
    const [pointed, setPointed] = useState<Partial<Pick<Call, "from" | "to">>>({});
    const height = Math.max(callers.length, callees.length) * ROW_HEIGHT;
    const left = layOut(callers, height), right = layOut(callees, height);
    const open = calls.filter((call) => call.from === ANYONE);
    const arrows = calls.filter((call) => call.from !== ANYONE).map((call) => [left.get(call.from) ?? 0, right.get(call.to) ?? 0]);
    const hubY = placeHub(sum(open, (call) => right.get(call.to) ?? 0) / Math.max(open.length, 1), arrows, height);
    const members = callers.filter(({ key }) => right.has(key));
    const fromMatches = (from: string) => pointed.from === undefined || pointed.from === from || (from === ANYONE && right.has(pointed.from));
    const dim = (isRelated: boolean) => (isRelated ? "" : " dim");

    function arrow(call: Call, kind: "allowed" | "refused" | "open") {
        const x = call.from === ANYONE ? hubX + hubWidth : boxWidth, y = left.get(call.from) ?? hubY;
        const offset = { allowed: 0, refused: 13, open: calls.some((other) => other.to === call.to && other !== call) ? -13 : 0 }[kind];
        const endY = (right.get(call.to) ?? 0) + offset;
        return (
            <path class={`call ${kind}${dim(fromMatches(call.from) && (pointed.to ?? call.to) === call.to)}`} marker-end={`url(#${id}-${kind})`}
                d={curve(x, y + (kind === "refused" ? 8 : 0), rightX - 9, endY)}>
                <title>{kind === "refused" ? `${count(call.refused)} refused` : call.ports.join(", ")}</title>
            </path>
        );
    }

    return (
        <div class="picture">
            <svg class={width === NARROW.width ? "narrow" : undefined} viewBox={`-1 -24 ${width + 2} ${height + 24}`} role="img" aria-label={`${label}; the network's page has it as a table`} onPointerLeave={() => setPointed({})}>
                <defs>
                    <marker id={`${id}-allowed`} class="allowed" viewBox="0 0 8 8" refY={4} markerWidth={8} markerHeight={8} markerUnits="userSpaceOnUse"><path d="M0 0l8 4-8 4z" /></marker>
                    <marker id={`${id}-open`} class="open" viewBox="0 0 8 8" refY={4} markerWidth={8} markerHeight={8} markerUnits="userSpaceOnUse"><path d="M0 0l8 4-8 4z" /></marker>
                    <marker id={`${id}-refused`} class="refused" viewBox="0 0 8 8" refX={2} refY={4} markerWidth={9} markerHeight={9} markerUnits="userSpaceOnUse"><path d="M1 1l6 6M7 1l-6 6" /></marker>
                </defs>
                <text class="note" y={-8}>Callers</text>
                <text class="note" x={rightX} y={-8}>They may call</text>
                {open.length > 0 && members.map(({ key }) => (
                    <path class={`call open${dim(fromMatches(key) && (pointed.to === undefined || open.some((call) => call.to === pointed.to)))}`}
                        d={curve(boxWidth, left.get(key) ?? 0, hubX, hubY)} />
                ))}
                {calls.filter((call) => call.ports.length > 0).map((call) => arrow(call, call.from === ANYONE ? "open" : "allowed"))}
                {calls.filter((call) => call.refused > 0).map((call) => arrow(call, "refused"))}
                {open.length > 0 && (
                    <g class="box hub" transform={`translate(${hubX} ${hubY - HUB_HEIGHT / 2})`}>
                        <rect width={hubWidth} height={HUB_HEIGHT} rx={HUB_HEIGHT / 2} /><text x={hubWidth / 2} y={19}>{hubLabel}</text>
                    </g>
                )}
                {callers.map((caller) => (
                    <Box endpoint={caller} x={0} y={left.get(caller.key) ?? 0} look={right.has(caller.key) ? "" : "outsider"} onPoint={() => setPointed({ from: caller.key })} />
                ))}
                {callees.map((callee) => (
                    <Box endpoint={callee} x={rightX} y={right.get(callee.key) ?? 0} look={callee.isOpen ? "" : "guarded"} onPoint={() => setPointed({ to: callee.key })} />
                ))}
            </svg>
            <div class="legend">
                <span class="line-key open">Open to the network</span><span class="line-key allowed">Allowed</span><span class="line-key refused">Tried and refused</span>
            </div>
        </div>
    );
}
