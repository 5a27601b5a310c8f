// Light or dark: the system's choice, until the user makes one.
import { Observable } from "../api/observable";

type Theme = "light" | "dark";

const KEY = "theme";
const systemIsDark = matchMedia("(prefers-color-scheme: dark)");

function systemTheme(): Theme {
    return systemIsDark.matches ? "dark" : "light";
}

function applyTheme(): Theme {
    const stored = localStorage.getItem(KEY);
    return (document.documentElement.dataset.theme = stored === "light" || stored === "dark" ? stored : systemTheme());
}

export const theme = new Observable(applyTheme());

systemIsDark.addEventListener("change", () => theme.set(applyTheme()));

/** Choosing the system's theme follows the system again. */
export function toggleTheme(): void {
    const next = theme.value === "dark" ? "light" : "dark";
    if (next === systemTheme()) localStorage.removeItem(KEY);
    else localStorage.setItem(KEY, next);
    theme.set(applyTheme());
}

/** The present value of a custom property of styles/tokens.css, for what is not drawn with CSS. */
export function designToken(name: string): string {
    return getComputedStyle(document.documentElement).getPropertyValue(name).trim();
}
