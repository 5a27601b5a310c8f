// Reveals masked values, and keeps masks out of what forms send.
import { useState } from "preact/hooks";
import { MASK, maskedText } from "../model/mask";

// No form field is ever given a mask, but a user can paste one.
document.addEventListener("input", ({ target: field }) => {
    if (!(field instanceof HTMLTextAreaElement || field instanceof HTMLInputElement)) return;
    field.setCustomValidity(field.value.includes(MASK) ? `${MASK} stands for a masked value. Reveal it, and copy it again.` : "");
});

/** Whether to show the real values, and the button for that. There is none unless `hasMasks`. */
export function useReveal(hasMasks: boolean, label = "Reveal") {
    const [isRevealed, setRevealed] = useState(false);
    const button = hasMasks && <button type="button" class="reveal" onClick={() => setRevealed(!isRevealed)}>{isRevealed ? "Mask" : label}</button>;
    return [isRevealed || !hasMasks, button] as const;
}

/** The form always has the real text. While that is masked, a copy without a name is shown, which cannot be edited. */
export function MaskedArea({ label, hint, name, rows, text = "" }: { label: string; hint?: string; name: string; rows: number; text?: string }) {
    const [masked, setMasked] = useState(() => maskedText(text));
    const [hasMasks] = useState(masked !== text);
    const [isRevealed, button] = useReveal(hasMasks, "Reveal to edit");
    return (
        <div class="field">
            <label hidden={!isRevealed}>
                <span>{label}</span>
                <textarea name={name} rows={rows} spellcheck={false} autocapitalize="off" wrap="off" defaultValue={text}
                    onChange={(event) => setMasked(maskedText(event.currentTarget.value))} />
            </label>
            {!isRevealed && <label><span>{label}, with passwords masked</span><textarea readOnly rows={rows} wrap="off" value={masked} /></label>}
            {button}
            {hint && <small class="muted">{hint}</small>}
        </div>
    );
}
