// The navigation, and the page of the current route.
import { useEffect, useErrorBoundary, useRef, useState } from "preact/hooks";
import { ApiError, asError } from "../api/client";
import { eventStream } from "../api/events";
import { useObservable } from "../api/observable";
import { endSession } from "../api/oidc";
import { quorumQuery, useSwarmName } from "../api/queries";
import { invalidate, useResource } from "../api/resource";
import { credentials, signOut } from "../api/token";
import type { Caller } from "../api/types";
import { groupBy, visible } from "../model/format";
import { type Health, quorumHealth } from "../model/health";
import { Icon } from "../ui/icon";
import { Card, Page } from "../ui/page";
import { Empty, Failure, Notice } from "../ui/states";
import { Status, Time } from "../ui/text";
import { Toasts } from "../ui/toasts";
import { forgetUnsaved, mayLeave } from "../ui/unsaved";
import { useRights } from "./rights";
import { href, route } from "./router";
import { Search } from "./search";
import { SECTIONS, type Section, isAllowed } from "./sections";
import { Brand } from "./sign_in";
import { theme, toggleTheme } from "./theme";

const STREAM_STATES: Record<typeof eventStream.value, Health> = {
    connecting: { tone: "idle", label: "Connecting" },
    open: { tone: "good", label: "Live" },
    broken: { tone: "warn", label: "Reconnecting" },
};

function Navigation({ current }: { current?: Section }) {
    const rights = useRights();
    const groups = groupBy(SECTIONS.filter((section) => section.entry && isAllowed(section, rights)), (section) => section.entry?.group ?? "");
    return (
        <nav aria-label="Main">
            {[...groups].map(([group, sections]) => (
                <div key={group}>
                    {group && <div class="caption">{group}</div>}
                    {sections.map(({ id, label, entry }) => (
                        <a key={id} href={href(id)} aria-current={id === (current?.parent ?? current?.id) ? "page" : undefined}>
                            {entry && <Icon name={entry.icon} />}{label}
                        </a>
                    ))}
                </div>
            ))}
        </nav>
    );
}

async function askAndSignOut({ Name }: Caller): Promise<void> {
    if (!mayLeave()) return;
    forgetUnsaved();
    if (Name.startsWith("oidc.")) {
        await endSession().catch((thrown) => alert(`This browser forgets the token, but it could not be revoked: ${asError(thrown).message}. It is valid until it expires, or an admin runs: swarm token revoke ${Name}`));
    }
    signOut();
}

/** Without a token, the shell stays only for the sake of an edit. */
function SignedOutAlert() {
    if (useObservable(credentials).token !== null) return null;
    return <Notice tone="bad" title="You are signed out."><a href="/" target="_blank">Sign in in a new tab</a>, and continue your edit here.</Notice>;
}

function Account({ caller }: { caller: Caller }) {
    const isDark = useObservable(theme) === "dark";
    const themeLabel = isDark ? "Use the light theme" : "Use the dark theme";
    return (
        <div class="account">
            <div>
                <strong title={visible(caller.Name)}>{visible(caller.Name.replace(/^oidc\.(.+)\.\w{8}$/, "$1"))}</strong>
                <small class="muted">{caller.Role} · {caller.Stacks?.join(", ") ?? "whole swarm"}</small>
                {caller.ExpiresAt && <small class="muted">expires <Time at={caller.ExpiresAt} /></small>}
            </div>
            <button type="button" class="quiet" aria-label={themeLabel} title={themeLabel} onClick={toggleTheme}><Icon name={isDark ? "sun" : "moon"} /></button>
            <button type="button" class="quiet" aria-label="Sign out" title="Sign out" onClick={() => askAndSignOut(caller)}><Icon name="signOut" /></button>
        </div>
    );
}

function StreamState() {
    return <span role="status"><Status {...STREAM_STATES[useObservable(eventStream)]} /></span>;
}

function QuorumAlert() {
    const { data: quorum } = useResource(useRights().seeSwarm && quorumQuery);
    const isLost = quorum !== undefined && quorumHealth(quorum).tone === "bad";
    useEffect(() => { // no event announces either change
        if (!isLost) return;
        invalidate();
        return () => invalidate();
    }, [isLost]);
    if (!isLost) return null;
    const missing = quorum.Managers.filter((manager) => !manager.Answers).map((manager) => manager.Hostname || manager.Addr);
    return (
        <Notice tone="bad" title={quorum.HasQuorum ? "Most managers do not answer." : "The managers have no quorum."}>
            Tasks keep running, but nothing can be changed and no task is replaced.{" "}
            {missing.length > 0
                ? <>Start {visible(missing.join(", "))}, or if that is impossible, run <code>swarm recover</code> on a manager.</>
                : "They may be electing a leader."}
        </Notice>
    );
}

function Content({ section, id, tab }: { section?: Section; id?: string; tab?: string }) {
    const rights = useRights();
    const [thrown, retry] = useErrorBoundary((error) => console.error(error));
    if (thrown) {
        const error = new ApiError(400, `${asError(thrown).message}. If Swarm was upgraded, reload the page`);
        return <Page title="Error"><Card><Failure what="this page" error={error} retry={retry} /></Card></Page>;
    }
    if (section && isAllowed(section, rights)) return <>{section.render(id, tab)}</>;
    return (
        <Page title={section?.label ?? "Not found"}>
            <Card>
                {section
                    ? <Empty icon="secrets" title="Your role does not allow this">Ask an admin for a token with more rights.</Empty>
                    : <Empty icon="search" title="There is no such page">Check the address, or go to the <a href={href()}>overview</a>.</Empty>}
            </Card>
        </Page>
    );
}

export function Shell({ caller }: { caller: Caller }) {
    const [sectionId, id, tab] = useObservable(route);
    const section = SECTIONS.find((candidate) => candidate.id === sectionId);
    const page = href(sectionId, id ?? "");
    const swarm = useSwarmName();
    const [isMenuOpen, setMenuOpen] = useState(false);
    const main = useRef<HTMLElement>(null);
    const shownPage = useRef(page);
    useEffect(() => {
        if (shownPage.current === page) return;
        shownPage.current = page;
        setMenuOpen(false);
        main.current?.focus({ preventScroll: true });
        scrollTo(0, 0);
    }, [page]);
    return (
        <div class="shell">
            <header class={isMenuOpen ? "sidebar open" : "sidebar"}>
                <button type="button" class="skip" onClick={() => main.current?.focus()}>Skip to the content</button>
                <div class="sidebar-head">
                    <Brand name={swarm} />
                    <StreamState />
                    <button type="button" class="quiet menu" aria-label="Menu" aria-expanded={isMenuOpen} onClick={() => setMenuOpen(!isMenuOpen)}>
                        <Icon name={isMenuOpen ? "close" : "menu"} />
                    </button>
                </div>
                <Search />
                <Navigation current={section} />
                <Account caller={caller} />
            </header>
            <main ref={main} tabIndex={-1} class="column">
                <SignedOutAlert />
                <QuorumAlert />
                <Content key={page} section={section} id={id} tab={tab} />
            </main>
            <Toasts />
        </div>
    );
}
