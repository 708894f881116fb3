import type { FunctionComponent } from "preact";
import { AccessCheck } from "../views/access/AccessCheck";
import { Bans } from "../views/access/Bans";
import { LoginSources } from "../views/access/LoginSources";
import { Roles } from "../views/access/Roles";
import { User } from "../views/access/User";
import { Users } from "../views/access/Users";
import { Definitions } from "../views/broker/Definitions";
import { VirtualHosts } from "../views/broker/VirtualHosts";
import { Channels } from "../views/connections/Channels";
import { Connection } from "../views/connections/Connection";
import { Connections } from "../views/connections/Connections";
import { Exchange } from "../views/exchanges/Exchange";
import { Exchanges } from "../views/exchanges/Exchanges";
import { Routes } from "../views/exchanges/Routes";
import { Device } from "../views/fleet/Device";
import { Devices } from "../views/fleet/Devices";
import { History } from "../views/fleet/History";
import { Job } from "../views/fleet/Job";
import { Jobs } from "../views/fleet/Jobs";
import { Series } from "../views/fleet/Series";
import { Link } from "../views/links/Link";
import { Links } from "../views/links/Links";
import { Live } from "../views/mqtt/Live";
import { Retained } from "../views/mqtt/Retained";
import { Session } from "../views/mqtt/Session";
import { Sessions } from "../views/mqtt/Sessions";
import { Overview } from "../views/overview/Overview";
import { Policies } from "../views/policies/Policies";
import { TopicPolicies } from "../views/policies/TopicPolicies";
import { Queue } from "../views/queues/Queue";
import { Queues } from "../views/queues/Queues";
import { Rule } from "../views/rules/Rule";
import { Rules } from "../views/rules/Rules";
import { Trace } from "../views/traces/Trace";
import { Traces } from "../views/traces/Traces";
import type { Tag } from "./context";

export interface View {
  id: string;
  title: string;
  component: FunctionComponent;
  /** The heading in the navigation. Views of single objects have a parent instead. */
  group?: string;
  parent?: string;
  /** The user needs one of these tags; without them, any tag. */
  tags?: Tag[];
}

export const views: View[] = [
  { id: "overview", title: "Overview", component: Overview, group: "" },
  { id: "queues", title: "Queues", component: Queues, group: "Messaging" },
  { id: "queue", title: "Queue", component: Queue, parent: "queues" },
  { id: "exchanges", title: "Exchanges", component: Exchanges, group: "Messaging" },
  { id: "exchange", title: "Exchange", component: Exchange, parent: "exchanges" },
  { id: "routes", title: "Routes", component: Routes, group: "Messaging" },
  { id: "links", title: "Links", component: Links, group: "Messaging", tags: ["policymaker", "monitoring"] },
  { id: "link", title: "Link", component: Link, parent: "links", tags: ["policymaker", "monitoring"] },
  { id: "rules", title: "Rules", component: Rules, group: "Messaging", tags: ["policymaker", "monitoring"] },
  { id: "rule", title: "Rule", component: Rule, parent: "rules", tags: ["policymaker", "monitoring"] },
  { id: "connections", title: "Connections", component: Connections, group: "Clients" },
  { id: "connection", title: "Connection", component: Connection, parent: "connections" },
  { id: "channels", title: "Channels", component: Channels, group: "Clients" },
  { id: "traces", title: "Traces", component: Traces, group: "Clients", tags: ["administrator"] },
  { id: "trace", title: "Trace", component: Trace, parent: "traces", tags: ["administrator"] },
  { id: "sessions", title: "Sessions", component: Sessions, group: "MQTT" },
  { id: "session", title: "Session", component: Session, parent: "sessions" },
  { id: "retained", title: "Retained messages", component: Retained, group: "MQTT" },
  { id: "live", title: "Live view", component: Live, group: "MQTT" },
  { id: "devices", title: "Devices", component: Devices, group: "Fleet" },
  { id: "device", title: "Device", component: Device, parent: "devices" },
  { id: "jobs", title: "Jobs", component: Jobs, group: "Fleet" },
  { id: "job", title: "Job", component: Job, parent: "jobs" },
  { id: "history", title: "History", component: History, group: "Fleet" },
  { id: "series", title: "Series", component: Series, parent: "history" },
  { id: "users", title: "Users", component: Users, group: "Administration" },
  { id: "user", title: "User", component: User, parent: "users" },
  { id: "roles", title: "Roles", component: Roles, group: "Administration", tags: ["monitoring"] },
  {
    id: "login-sources",
    title: "Login sources",
    component: LoginSources,
    group: "Administration",
    tags: ["monitoring"],
  },
  { id: "bans", title: "Bans", component: Bans, group: "Administration", tags: ["monitoring"] },
  { id: "access", title: "Access check", component: AccessCheck, group: "Administration", tags: ["monitoring"] },
  {
    id: "policies",
    title: "Policies",
    component: Policies,
    group: "Administration",
    tags: ["policymaker", "monitoring"],
  },
  {
    id: "topic-policies",
    title: "Topic policies",
    component: TopicPolicies,
    group: "Administration",
    tags: ["monitoring"],
  },
  { id: "vhosts", title: "Virtual hosts", component: VirtualHosts, group: "Administration" },
  { id: "definitions", title: "Definitions", component: Definitions, group: "Administration", tags: ["administrator"] },
];
