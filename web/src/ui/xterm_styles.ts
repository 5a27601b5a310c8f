// xterm.js styles itself with style elements and style attributes, which the content security policy refuses. This turns
// both into changes of the CSS object model, which only the console's own scripts can make. It has to intercept the
// document's createElement: xterm.js 6.0 uses its option `documentOverride` for only some of its elements.

function styleStandIn(): HTMLElement {
    const sheet = new CSSStyleSheet();
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
    return Object.defineProperty(document.createElement("template"), "textContent", { set: (text: string) => sheet.replaceSync(text) });
}

function setAttribute(this: HTMLElement, name: string, value: string): void {
    if (name === "style") this.style.cssText = value;
    else Element.prototype.setAttribute.call(this, name, value);
}

function createElement(tag: string): HTMLElement {
    if (tag === "style") return styleStandIn();
    const element = Document.prototype.createElement.call(document, tag);
    return tag === "span" ? Object.assign(element, { setAttribute }) : element;
}

/** For one terminal at a time. Returns the function that ends it, and removes the styles. */
export function adoptXtermStyles(): () => void {
    Object.assign(document, { createElement });
    return () => {
        Reflect.deleteProperty(document, "createElement");
        document.adoptedStyleSheets = [];
    };
}
