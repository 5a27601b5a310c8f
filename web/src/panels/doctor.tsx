// The card with the findings of `swarm doctor`.
import { useEffect, useState } from "preact/hooks";
import { quorumQuery } from "../api/queries";
import { useResource } from "../api/resource";
import type { NodeRow } from "../api/types";
import { useRights } from "../app/rights";
import * as findings from "../model/findings";
import { capitalized, count, sentence, someNames, visible } from "../model/format";
import { Icon } from "../ui/icon";
import { Card } from "../ui/page";
import { Empty, Loading } from "../ui/states";

const SHOWN_FIRST = 4;
const SHOWN_MAX = 100;

/** The data path is measured only on request. */
function useFindings(nodes: NodeRow[] | undefined, isThorough: boolean) {
    const { administerSwarm } = useRights();
    const hasLeader = nodes !== undefined;
    const quorum = useResource(quorumQuery);
    // The first has the hosts checked. The second follows the swarm's changes, with the hosts' last answers.
    const hosts = useResource<unknown>(hasLeader && administerSwarm && { key: "/swarm.v1/doctor?fresh=1", pollMs: 120_000 });
    const swarm = useResource<{ Findings: findings.Finding[] }>(hasLeader && { key: "/swarm.v1/doctor", topics: ["node", "task", "service"] });
    useEffect(() => { if (hosts.data !== undefined) swarm.reload(); }, [hosts.data]);
    const dataPath = useResource<findings.DataPath>(isThorough && { key: "/swarm.v1/networks/probe", pollMs: Infinity });
    const sources = [quorum, hosts, swarm, dataPath];
    const all = [
        quorum.data && findings.quorumFindings(quorum.data, nodes?.length),
        swarm.data?.Findings,
        dataPath.data && findings.dataPathFindings(dataPath.data),
        sources.flatMap(({ error }): findings.Finding | [] =>
            (error ? { Node: "", Check: "doctor", Level: "warning", Message: `a check could not run: ${error.message}`, Remedy: "on a manager: swarm doctor" } : [])),
    ];
    return {
        problems: findings.mergeFindings(all.flatMap((some) => some ?? [])),
        isChecking: sources.some((source) => source.isLoading),
        checkAgain: () => sources.forEach((source) => source.reload()),
    };
}

export function DoctorCard({ nodes }: { nodes?: NodeRow[] }) {
    const { administerSwarm } = useRights();
    const [isThorough, setThorough] = useState(false);
    const [limit, setLimit] = useState(SHOWN_FIRST);
    const { problems, isChecking, checkAgain } = useFindings(nodes, isThorough);
    const button = (
        <button type="button" aria-disabled={isChecking} title="Also tests the data path"
            onClick={() => { if (!isChecking) { checkAgain(); setThorough(true); } }}>
            {isChecking && <Icon name="busy" />}Run all checks
        </button>
    );
    return (
        <Card title="Doctor" actions={administerSwarm && button}>
            {problems.length === 0 && (isChecking || nodes === undefined ? <Loading what="the findings" /> : (
                <Empty icon="good" title="No problems found">{administerSwarm ? "The hosts" : "The nodes"}, the quorum, the services and the backups were checked.</Empty>
            ))}
            {problems.length > 0 && (
                <ul class="rows">
                    {problems.slice(0, limit).map(({ Level, Check, Message, Remedy, nodes }) => (
                        <li class={`finding tone-${Level === "error" ? "bad" : "warn"}`}>
                            <Icon name={Level === "error" ? "bad" : "warn"} />
                            <div>
                                <span class="unseen">{Level}: </span>
                                <strong>{capitalized(visible(Check))}</strong> <span class="muted">{someNames(nodes)}</span>
                                <p>{sentence(visible(Message))}</p>
                                {Remedy && <code>{visible(Remedy).split(/(?<= )/).map((word) => <span>{word}</span>)}</code>}
                            </div>
                        </li>
                    ))}
                </ul>
            )}
            {problems.length > limit && (
                <div class="card-foot">
                    {limit === SHOWN_MAX
                        ? <span class="muted"><code>swarm doctor</code> lists the other {count(problems.length - limit)}.</span>
                        : <button type="button" onClick={() => setLimit(SHOWN_MAX)}>Show {count(problems.length - limit)} more</button>}
                </div>
            )}
        </Card>
    );
}
