// Signs the caller in, and shows the shell.
import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";
import { watchEvents } from "../api/events";
import { useObservable } from "../api/observable";
import { callerQuery, nodesQuery, servicesQuery } from "../api/queries";
import { forgetResources, useResource } from "../api/resource";
import { credentials } from "../api/token";
import { Failure, Loading } from "../ui/states";
import { RightsContext, rightsOf } from "./rights";
import { route } from "./router";
import { Shell } from "./shell";
import { SignIn } from "./sign_in";

/** Starts the first view's requests without waiting for whoami. */
function Prefetch() {
    useResource(nodesQuery);
    useResource(servicesQuery);
    return null;
}

function Session() {
    const { data: caller, error, reload } = useResource(callerQuery);
    const rights = useMemo(() => caller && rightsOf(caller), [caller]);
    const isKnown = caller !== undefined;
    useEffect(() => (isKnown ? watchEvents() : undefined), [isKnown]);
    const isOverview = useObservable(route)[0] === "";
    return (
        <>
            {isOverview && <Prefetch />}
            {caller && rights ? <RightsContext value={rights}><Shell caller={caller} /></RightsContext> : (
                <main class="centered">
                    <h1 class="unseen">Swarm</h1>
                    {error ? <Failure what="the console" error={error} retry={reload} /> : <Loading what="the console" />}
                </main>
            )}
        </>
    );
}

export function App() {
    const { token, problem } = useObservable(credentials);
    useLayoutEffect(() => {
        if (token === null) return forgetResources();
        // The address of another `swarm ui` can be opened in this tab, over the pages of the last one.
        return credentials.subscribe(() => credentials.value.token !== null && location.reload());
    }, [token]);
    return token === null ? <SignIn problem={problem} /> : <Session />;
}
