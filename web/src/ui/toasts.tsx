// Short reports on what the user has just done. Failures and warnings stay until they are dismissed.
import { Observable, useObservable } from "../api/observable";
import { visible } from "../model/format";
import type { Tone } from "../model/health";
import { Icon } from "./icon";

const SHOWN_MS = 5000;
const SHOWN_MAX = 4;

interface Toast {
    tone: Tone;
    text: string;
}

const toasts = new Observable<Toast[]>([]);

function dismiss(toast: Toast): void {
    toasts.set(toasts.value.filter((other) => other !== toast));
}

export function showToast(tone: Tone, text: string): void {
    const toast = { tone, text };
    toasts.set([...toasts.value.filter((other) => other.tone !== "good"), toast].slice(-SHOWN_MAX));
    if (tone === "good") setTimeout(() => dismiss(toast), SHOWN_MS);
}

export function Toasts() {
    return (
        <div class="toasts" role="status">
            {useObservable(toasts).map((toast) => (
                <div key={toast} class={`toast tone-${toast.tone}`}>
                    <Icon name={toast.tone} />
                    <span>{visible(toast.text)}</span>
                    <button type="button" class="quiet" aria-label="Dismiss" onClick={() => dismiss(toast)}><Icon name="close" /></button>
                </div>
            ))}
        </div>
    );
}
