// The table of services that the overview, the list of services and a stack share.
import { useRevisions } from "../api/revisions";
import type { ServiceRow } from "../api/types";
import { useRights } from "../app/rights";
import { href } from "../app/router";
import { imageName, visible } from "../model/format";
import { isJob, jobTasks, serviceHealth, serviceReason, urgency } from "../model/health";
import { Empty } from "../ui/states";
import { Table } from "../ui/table";
import { Ports, Ratio, Status, Time } from "../ui/text";
import { RunningCommits } from "./commits";
import { StackLink } from "./names";

export function NothingDeployed({ noun }: { noun: string }) {
    return (
        <Empty icon="services" title={`No ${noun} yet`}>
            {useRights().deploy
                ? <p><a href={href("deploy")}>Deploy a stack</a> from a compose file, or run <code>swarm stack deploy</code>.</p>
                : "They appear here as soon as somebody deploys one."}
        </Empty>
    );
}

function Replicas({ service }: { service: ServiceRow }) {
    const { RunningTasks: running, DesiredTasks: desired } = service.ServiceStatus;
    if (isJob(service)) return <>{jobTasks(service)}</>;
    return <Ratio part={running} whole={desired} tone={serviceHealth(service).tone} />;
}

interface Props {
    services: ServiceRow[];
    /** Fewer columns, and no filter. */
    isBrief?: boolean;
    showsStacks?: boolean;
}

export function ServiceTable({ services, isBrief = false, showsStacks = false }: Props) {
    const revisions = useRevisions(isBrief ? [] : services);
    const state = (s: ServiceRow) => <><Status {...serviceHealth(s)} />{showsStacks && <small class="detail narrow">{serviceReason(s)}</small>}</>;
    const image = (s: ServiceRow) => <><span title={s.Image}>{visible(imageName(s.Image))}</span><RunningCommits revisions={revisions.get(s.Stack)} services={[s]} isBrief /></>;
    return (
        <Table noun="services" rows={services} rowKey={(s) => s.ID} healthOf={serviceHealth} empty={<NothingDeployed noun="services" />}
            searchText={isBrief ? undefined : (s) => `${s.Name} ${s.Stack ?? ""} ${imageName(s.Image)} ${s.Mode} ${serviceHealth(s).label}`}
            columns={[
                { title: "Service", sortKey: (s) => s.Name, cell: (s) => <a class="name" href={href("services", s.ID)}>{s.Name}</a> },
                showsStacks && { title: "Stack", sortKey: (s) => s.Stack ?? "", cell: (s) => <StackLink name={s.Stack} /> },
                { title: "State", sortKey: (s) => urgency(serviceHealth(s)), cell: state },
                { title: "Tasks", sortKey: (s) => s.ServiceStatus.DesiredTasks, cell: (s) => <Replicas service={s} /> },
                !isBrief && { title: "Image", sortKey: (s) => s.Image, cell: image },
                { title: "Ports", cell: (s) => <Ports ports={s.Ports} /> },
                { title: "Changed", sortKey: (s) => s.UpdatedAt, cell: (s) => <Time at={s.UpdatedAt} /> },
            ]} />
    );
}
