// Goes to any page, stack, service or node by name. Ctrl+K opens it.
import { useEffect, useState } from "preact/hooks";
import { nodesQuery, servicesQuery } from "../api/queries";
import { useResource } from "../api/resource";
import { visible } from "../model/format";
import { stacksOf } from "../model/health";
import { Dialog } from "../ui/dialog";
import { Icon, type IconName } from "../ui/icon";
import { useRights } from "./rights";
import { navigate } from "./router";
import { SECTIONS, isAllowed } from "./sections";

const RESULTS_MAX = 10;

interface Target {
    name: string;
    kind: string;
    icon: IconName;
    route: string[];
}

function useTargets(): Target[] {
    const rights = useRights();
    const services = useResource(servicesQuery).data ?? [];
    const nodes = useResource(nodesQuery).data ?? [];
    return [
        ...SECTIONS.flatMap((s) => (s.entry && isAllowed(s, rights) ? { name: s.label, kind: "Page", icon: s.entry.icon, route: [s.id] } : [])),
        ...stacksOf(services).map(({ name }): Target => ({ name, kind: "Stack", icon: "stacks", route: ["stacks", name] })),
        ...services.map((s): Target => ({ name: s.Name, kind: "Service", icon: "services", route: ["services", s.ID] })),
        ...nodes.map((n): Target => ({ name: n.Hostname, kind: "Node", icon: "nodes", route: ["nodes", n.ID] })),
    ];
}

function SearchDialog({ onClose }: { onClose: () => void }) {
    const [text, setText] = useState("");
    const [position, setPosition] = useState(0);
    const wanted = text.trim().toLowerCase();
    const results = useTargets().filter(({ name }) => name.toLowerCase().includes(wanted))
        .sort((a, b) => (wanted === "" ? 0 : a.name.length - b.name.length)).slice(0, RESULTS_MAX);
    const active = Math.min(position, results.length - 1);

    function open(target: Target) {
        onClose();
        navigate(...target.route);
    }

    function onKeyDown(event: KeyboardEvent) {
        if (results.length === 0) return;
        if (event.key === "Enter") open(results[active]);
        else if (event.key === "ArrowDown") setPosition((active + 1) % results.length);
        else if (event.key === "ArrowUp") setPosition((active + results.length - 1) % results.length);
        else return;
        event.preventDefault();
    }

    return (
        <Dialog title="Go to" onClose={onClose}>
            <input type="text" role="combobox" aria-label="Name" placeholder="A stack, service, node or page" value={text}
                aria-controls="search-results" aria-expanded={results.length > 0} aria-activedescendant={active < 0 ? undefined : `search-result-${active}`}
                onKeyDown={onKeyDown} onInput={(event) => { setText(event.currentTarget.value); setPosition(0); }} />
            <div id="search-results" class="search-results" role="listbox" aria-label="Results" hidden={results.length === 0}>
                {results.map((target, i) => (
                    <div id={`search-result-${i}`} role="option" aria-selected={i === active} onClick={() => open(target)}>
                        <Icon name={target.icon} /><span>{visible(target.name)}</span><small class="muted">{target.kind}</small>
                    </div>
                ))}
            </div>
            {results.length === 0 && <p class="muted" role="status">Nothing has that name. Try a part of it.</p>}
            <div class="actions"><button type="button" onClick={onClose}>Close</button></div>
        </Dialog>
    );
}

export function Search() {
    const [isOpen, setOpen] = useState(false);
    useEffect(() => {
        function onKeyDown(event: KeyboardEvent) {
            if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || event.defaultPrevented) return;
            event.preventDefault();
            setOpen(true);
        }
        addEventListener("keydown", onKeyDown);
        return () => removeEventListener("keydown", onKeyDown);
    }, []);
    return (
        <>
            <button type="button" class="search" aria-keyshortcuts="Control+K" onClick={() => setOpen(true)}>
                <Icon name="search" />Go to…<kbd>Ctrl K</kbd>
            </button>
            {isOpen && <SearchDialog onClose={() => setOpen(false)} />}
        </>
    );
}
