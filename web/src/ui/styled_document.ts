// xterm.js styles itself with style elements and style attributes, which the content security policy refuses. The
// document that it gets here turns both into changes of the CSS object model, which only the console's own scripts can make.

function styleStandIn(sheets: Set<CSSStyleSheet>): HTMLElement {
    const sheet = new CSSStyleSheet();
    sheets.add(sheet);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
    return Object.defineProperty(document.createElement("template"), "textContent", { set: (text: string) => sheet.replaceSync(text) });
}

function setAttribute(this: HTMLElement, name: string, value: string): void {
    if (name === "style") this.style.cssText = value;
    else Element.prototype.setAttribute.call(this, name, value);
}

/** `dispose` removes the style sheets that were made through `document`. */
export function styledDocument(): { document: Document; dispose: () => void } {
    const sheets = new Set<CSSStyleSheet>();
    const createElement = (tag: string) => (tag === "style" ? styleStandIn(sheets) : Object.assign(document.createElement(tag), { setAttribute }));
    return {
        document: new Proxy(document, {
            get(target, name) {
                const value = name === "createElement" ? createElement : Reflect.get(target, name);
                return typeof value === "function" ? value.bind(target) : value;
            },
        }),
        dispose: () => void (document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => !sheets.has(sheet))),
    };
}
