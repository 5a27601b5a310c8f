// Small pieces of text: states, times, tags and lists of facts.
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { Observable, useObservable } from "../api/observable";
import type { Labels, Port } from "../api/types";
import { count, relativeTime, visible } from "../model/format";
import type { Health, Tone } from "../model/health";
import { maskedList, maskedText } from "../model/mask";
import { Icon } from "./icon";
import { useReveal } from "./masked";

const clock = new Observable(0);
setInterval(() => document.hidden || clock.set(Date.now()), 5000);

export function Status({ tone, label }: Health) {
    return <span class={`status tone-${tone}`}><Icon name={tone} />{label}</span>;
}

export function Time({ at }: { at: string }) {
    useObservable(clock);
    return <time dateTime={at} title={new Date(at).toLocaleString()}>{relativeTime(at, Date.now())}</time>;
}

export function None({ children = "–" }: { children?: ComponentChildren }) {
    return <span class="muted">{children}</span>;
}

export function Tags({ items }: { items: string[] }) {
    const masked = maskedList(items);
    const [isRevealed, button] = useReveal(masked.some((item, i) => item !== items[i]));
    if (items.length === 0) return <None />;
    return <span class="tags">{(isRevealed ? items : masked).map((item) => <span class="tag">{visible(item)}</span>)}{button}</span>;
}

export function LabelTags({ labels }: { labels?: Labels | null }) {
    return <Tags items={Object.entries(labels ?? {}).map(([key, value]) => (value === "" ? key : `${key}=${value}`))} />;
}

export function Ports({ ports = [] }: { ports?: Port[] }) {
    const text = (port: Port) => `${port.PublishedPort ?? "*"}:${port.TargetPort}${port.Protocol === "tcp" ? "" : `/${port.Protocol}`}`;
    return <Tags items={ports.map(text)} />;
}

/** A row whose value is false or undefined is left out. */
export function Facts({ rows }: { rows: [string, ComponentChildren][] }) {
    return (
        <dl class="facts">
            {rows.map(([name, value]) => value !== false && value !== undefined && <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}
        </dl>
    );
}

export function Bar({ share, tone }: { share: number; tone: Tone }) {
    return <span class={`bar tone-${tone}`}><span style={{ width: `${Math.min(share, 1) * 100}%` }} /></span>;
}

export function Ratio({ part, whole, tone }: { part: number; whole: number; tone: Tone }) {
    return <span class="ratio"><Bar share={whole > 0 ? part / whole : 0} tone={tone} />{count(part)}/{count(whole)}</span>;
}

/** Text that a program or a user wrote. It takes the focus, so that the keyboard can scroll it. `masked` replaces its own masking. */
export function Output({ text, label, masked }: { text: string; label: string; masked?: string }) {
    const shown = useMemo(() => masked ?? maskedText(text), [masked, text]);
    const [isRevealed, button] = useReveal(shown !== text);
    return <>{button}<pre class="output" role="group" aria-label={label} tabIndex={0}>{visible(isRevealed ? text : shown)}</pre></>;
}
