// Renders status.json and activity.json once a second. Text from the daemon only ever becomes text nodes.
"use strict";

const POLL_MS = 1000;
const TIMEOUT_MS = 5000;
const WINDOW_MS = 120000;
const PLOT = { left: 72, right: 336, top: 8, bottom: 118 };
const NONE = "–";
const GROUPS = { volume: "Volume", client: "Client", key: "S3 key" };
const COUNTERS = ["ops", "read_bytes", "written_bytes", "duration_ns"];
const ROWS_SHOWN = 10;
const STATES = {
  healthy: ["good", "Everything works."],
  degraded: ["warn", "Files are being served, but something needs attention."],
  "read-only": ["bad", "Files can be read, but not written."],
  unavailable: ["bad", "This node cannot serve files."],
};

// --- formatting

function scaled(value, step, units) {
  let unit = 0;
  for (; value >= step && unit < units.length - 1; unit++) value /= step;
  return Number(value.toFixed(value < 100 ? 1 : 0)) + units[unit];
}
const bytes = (n) => scaled(n, 1024, [" B", " KiB", " MiB", " GiB", " TiB", " PiB"]);
const nanoseconds = (n) => scaled(n, 1000, [" ns", " µs", " ms", " s"]);
const count = (n) => n.toLocaleString("en-US");

function duration(seconds) {
  for (const [size, unit] of [[86400, "days"], [3600, "h"], [60, "min"]]) {
    if (seconds >= 2 * size) return `${count(Math.floor(seconds / size))} ${unit}`;
  }
  return `${Math.max(0, Math.round(seconds))} s`;
}

// --- elements

const byId = (id) => document.getElementById(id);

function element(tag, className, ...children) {
  const node = document.createElement(tag);
  if (className) node.className = className;
  node.append(...children);
  return node;
}

// Unchanged content is left alone, so that a selection survives and screen readers stay quiet.
function fill(id, ...children) {
  const target = byId(id);
  const next = target.cloneNode(false);
  next.append(...children);
  if (!next.isEqualNode(target)) target.replaceChildren(...next.childNodes);
}

// Rows without a value are left out.
function fillList(id, rows) {
  const shown = Object.entries(rows).filter(([, value]) => value);
  fill(id, ...shown.flatMap(([name, value]) => [element("dt", "", name), element("dd", "", value)]));
}

// --- health and nodes

function problemsOf(status) {
  return Array.from({ length: status.problems }, (_, i) => {
    const field = (key) => status[`problem${i + 1}_${key}`];
    return { cause: field("cause"), node: field("node"), reason: field("reason"), advice: field("advice") };
  });
}

function problemItem({ reason, advice }) {
  const parts = advice.split(/'(veristore[^']*)'/).map((part, i) => (i % 2 ? element("code", "", part) : part));
  return element("li", "", element("strong", "", reason), "What to do: ", ...parts, ".");
}

function showHealth(state, tone, summary, problems) {
  document.title = `${state} · VeriStore`;
  byId("health").className = tone;
  fill("state", state);
  fill("summary", summary);
  fill("problems", ...problems.map(problemItem));
}

function certificateText(expiry, now) {
  if (!expiry) return NONE;
  return expiry > now ? `${duration(expiry - now)} left` : "expired";
}

function nodeRow(status, id) {
  const field = (key) => status[`node${id}_${key}`];
  const up = field("reachable");
  const local = id === status.node;
  const problem = problemsOf(status).find((p) => p.node === id);
  const condition = problem ? problem.cause.replace(/^node-/, "").replaceAll("-", " ") : "ok";
  const tone = problem ? "warn" : "good";
  const cells = [
    local ? `${id} (this node)` : id,
    up ? element(id === status.leader ? "b" : "span", "", field("role")) : NONE,
    element("span", `condition ${up ? tone : "bad"}`, up ? condition : "unreachable"),
    field("addr"),
    count(field("lag")),
    local ? NONE : `${duration(field("contact_ms") / 1000)} ago`,
    count(field("clients")),
    up ? bytes(field("free_bytes")) : NONE,
    up ? nanoseconds(field("fsync_p99_us") * 1000) : NONE,
    certificateText(field("certificate_expiry_s"), status.time_s),
    field("version") || NONE,
  ];
  return element("tr", "", ...cells.map((cell) => element("td", "", cell)));
}

function showNodes(status) {
  byId("cluster").hidden = !status.node_ids;
  if (!status.node_ids) return;
  const leader = status.leader ? `Node ${status.leader} is the leader` : "No leader";
  fill("leadership", `${leader} · term ${status.term} · commit index ${count(status.committed_index)}`);
  fill("nodes", ...status.node_ids.split(" ").map((id) => nodeRow(status, Number(id))));
}

function showStore(status) {
  const percent = status.total_bytes ? (100 * status.used_bytes) / status.total_bytes : 100;
  const scrubbed = status.scrub_finished_s;
  byId("used").style.width = `${percent}%`;
  byId("used").className = percent >= 90 ? "bad" : "series0";
  fillList("space", {
    Used: `${bytes(status.used_bytes)} (${Math.round(percent)}%)`,
    Free: bytes(status.free_bytes),
    "Full at this rate in": status.runway_s && duration(status.runway_s),
    Inodes: count(status.inodes),
    "Entries in /.recovered": status.recovered && count(status.recovered),
  });
  fillList("scrub", {
    "Last finished": scrubbed ? `${duration(status.time_s - scrubbed)} ago` : "never",
    Verified: scrubbed ? bytes(status.scrub_bytes) : NONE,
    "Unrepaired errors": count(status.damaged),
    "Repaired from peers": status.node && count(status.mended_chunks),
  });
}

// --- backups, snapshots, quotas and standbys

const toned = (tone, text) => element("span", `condition ${tone}`, text);

function showBackups(status) {
  const scheduled = "backup_age_s" in status;
  const last = status.last_backup_s ? `${duration(status.backup_age_s)} ago` : "none yet";
  const state = status.backup_failing ? "failing" : status.backup_overdue && "overdue";
  fillList("backups", {
    Schedule: scheduled ? toned(state ? "warn" : "good", state || "on") : "off",
    "Last good backup": scheduled && last,
    "Metadata in the tier": status.tier && (status.tier_backups ? `${duration(status.tier_backup_age_s)} old` : "no backup"),
  });
  fillList("snapshots", {
    "Of the store": count(status.snapshots),
    Newest: status.snapshots && `${duration(status.time_s - status.newest_snapshot_s)} ago`,
    Schedule: status.snapshot_schedule_failing && toned("warn", "failing"),
  });
}

function volumeRow(status, place) {
  const field = (key) => status[`fullest${place}_${key}`];
  const share = Math.max(field("used_bytes") / field("size_bytes"), field("files") / (field("max_files") ?? Infinity));
  const cells = [
    field("name"),
    toned(share >= 0.9 ? "warn" : "good", `${Math.round(100 * share)}% used`),
    bytes(field("used_bytes")),
    bytes(field("size_bytes")),
    count(field("files")),
    field("max_files") ? count(field("max_files")) : NONE,
    field("snapshots") ? count(field("snapshots")) : NONE,
  ];
  return element("tr", "", ...cells.map((cell) => element("td", "", cell)));
}

function showVolumes(status) {
  const rows = [];
  while (`fullest${rows.length + 1}_name` in status) rows.push(volumeRow(status, rows.length + 1));
  byId("volumes").hidden = !rows.length;
  fill("volumes-note", rows.length < status.volumes ? `The ${rows.length} fullest of ${count(status.volumes)}` : "");
  fill("volume-rows", ...rows);
}

function showStandbys(status) {
  const ids = (status.node_ids ?? "").split(" ").filter((id) => `node${id}_lag_ms` in status);
  byId("second-site").hidden = !ids.length;
  fillList("standbys", Object.fromEntries(ids.map((id) => {
    const field = (key) => status[`node${id}_${key}`];
    const lag = `${duration(field("lag_ms") / 1000)} and ${bytes(field("lag_bytes"))} behind`;
    return [`Node ${id}`, field("has_caught_up") ? lag : toned("warn", "no complete copy yet")];
  })));
}

// --- the daemon and its services

function showDaemon(status) {
  const client = status.role === "client";
  for (const id of ["space", "backups", "snapshots", "scrub"]) byId(id).parentNode.hidden = client;
  byId("throughput").hidden = client;
  fillList("daemon", {
    Member: client && (status.connected ? `node ${status.member} (${status.member_addr})` : "none"),
    Session: status.session,
    Uptime: duration(status.uptime_s),
    "Open files": count(status.open_files),
    Cache: `${bytes(status.cache_bytes)} of ${bytes(status.cache_limit_bytes)}`,
    "Dirty data": `${bytes(status.dirty_bytes)} of ${bytes(status.dirty_limit_bytes)}`,
  });
}

function showClients(status) {
  byId("service").hidden = !(status.clients || status.served_requests);
  if (byId("service").hidden) return;
  fillList("clients", {
    "In the cluster": count(status.clients),
    "Connected here": count(status.clients_connected),
    Requests: count(status.served_requests),
    Refused: count(status.served_refused_requests),
    "Unanswered recalls": `${count(status.served_unanswered_recalls)} of ${count(status.served_recalls)}`,
    "Expired sessions": count(status.served_expired_sessions),
    Memory: bytes(status.served_buffer_bytes + status.served_watch_bytes),
    "Revoked keys": status.revoked_keys && count(status.revoked_keys),
  });
}

function showEndpoint(status) {
  byId("endpoint").hidden = !status.s3_endpoint;
  if (!status.s3_endpoint) return;
  fillList("s3", {
    Address: status.s3_endpoint,
    Connections: count(status.s3_connections),
    Requests: count(status.s3_requests),
    "Mean latency": status.s3_requests ? nanoseconds(status.s3_request_ns / status.s3_requests) : NONE,
    Denied: count(status.s3_denied),
    Failed: count(status.s3_server_errors),
    Received: bytes(status.s3_received_bytes),
    Sent: bytes(status.s3_sent_bytes),
  });
}

// --- activity

let lastActivity = { members: [], seconds: 0 };
// What the cluster has done while this page was watching; the plots show its changes.
const totals = { cluster_seconds: 0, ...Object.fromEntries(COUNTERS.map((key) => [`cluster_${key}`, 0])) };

// Pairs of a member's earlier and present counts. One that has restarted has no earlier ones.
function pairsOf(members) {
  const earlier = (now) => lastActivity.members.find((old) => old.node === now.node && old.epoch === now.epoch);
  return members.filter((now) => "epoch" in now && earlier(now)).map((now) => [earlier(now), now]);
}

// The busiest first, weighed as in veristore-admin top.
function changesOf(pairs, group) {
  const sums = new Map();
  for (const [before, now] of pairs) {
    const oldRows = new Map(before[group].map((row) => [row.name, row]));
    for (const row of now[group]) {
      const old = oldRows.get(row.name)?.ops <= row.ops ? oldRows.get(row.name) : {};
      const sum = sums.get(row.name) ?? { name: row.name };
      for (const key of COUNTERS) sum[key] = (sum[key] ?? 0) + row[key] - (old[key] ?? 0);
      sums.set(row.name, sum);
    }
  }
  const weight = (row) => row.ops + (row.read_bytes + row.written_bytes) / 65536;
  return [...sums.values()].filter((row) => weight(row) > 0).sort((a, b) => weight(b) - weight(a));
}

function activityRows(title, rows, seconds) {
  const line = (tag, cells) => element("tr", "", ...cells.map((cell) => element(tag, "", cell)));
  if (!rows.length) return [];
  const heading = rows.length > ROWS_SHOWN ? `${title} (${ROWS_SHOWN} busiest of ${count(rows.length)})` : title;
  return [
    line("th", [heading, "Operations", "Read", "Written", "Mean latency"]),
    ...rows.slice(0, ROWS_SHOWN).map((row) => line("td", [
      row.name,
      `${count(Math.round(row.ops / seconds))}/s`,
      `${bytes(row.read_bytes / seconds)}/s`,
      `${bytes(row.written_bytes / seconds)}/s`,
      row.ops ? nanoseconds(row.duration_ns / row.ops) : NONE,
    ])),
  ];
}

function showActivity(members) {
  const now = performance.now() / 1000;
  const seconds = now - lastActivity.seconds;
  const pairs = pairsOf(members);
  const changes = Object.fromEntries(Object.keys(GROUPS).map((group) => [group, changesOf(pairs, group)]));
  const missing = members.filter((member) => !("epoch" in member)).map((member) => `node ${member.node}`);
  lastActivity = { members, seconds: now };
  if (pairs.length) totals.cluster_seconds += seconds;
  for (const row of changes.volume) for (const key of COUNTERS) totals[`cluster_${key}`] += row[key];
  byId("activity").hidden = !members.length;
  fill("activity-note", [
    pairs.length && !changes.volume.length && "Idle.",
    missing.length && `Missing, with their clients: ${missing.join(", ")}.`,
  ].filter(Boolean).join(" "));
  fill("activity-rows", ...Object.entries(GROUPS).flatMap(([group, title]) => activityRows(title, changes[group], seconds)));
}

// --- plots

// A series is the change of one counter divided by the change of another.
const CHARTS = {
  operations: {
    format: (n) => `${scaled(n, 1000, ["", "k", "M"])}/s`,
    ceiling: (peak) => decimalCeiling(Math.max(peak, 10)),
    series: [["whole cluster", "cluster_ops", "cluster_seconds"], ["through this mount", "operations", "seconds"]],
  },
  throughput: {
    format: (n) => `${bytes(n)}/s`,
    ceiling: (peak) => 2 ** Math.ceil(Math.log2(Math.max(peak, 65536))),
    series: [
      ["read", "cluster_read_bytes", "cluster_seconds"],
      ["written", "cluster_written_bytes", "cluster_seconds"],
      ["to this node's log", "written_bytes", "seconds"],
    ],
  },
  latency: {
    format: nanoseconds,
    ceiling: (peak) => decimalCeiling(Math.max(peak, 1e6)),
    series: [
      ["whole cluster", "cluster_duration_ns", "cluster_ops"],
      ["this mount", "operation_ns", "operations"],
      ["its close, fsync", "sync_operation_ns", "sync_operations"],
    ],
  },
};

function decimalCeiling(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 5, 10].find((step) => step * power >= value);
}

// The value is NaN, a gap in the line, if nothing was counted or the daemon was away.
function pointsOf(samples, numerator, denominator) {
  return samples.slice(1).map((sample, i) => {
    const change = (key) => sample[key] - samples[i][key];
    const valid = change("pid") === 0 && change(numerator) >= 0 && change(denominator) > 0;
    return { seconds: sample.seconds, value: valid ? change(numerator) / change(denominator) : NaN };
  });
}

function draw(svg, tag, attributes, text = "") {
  const node = svg.appendChild(document.createElementNS(svg.namespaceURI, tag));
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.textContent = text;
}

function showChart(section, chart, samples) {
  const svg = section.querySelector("svg");
  const lines = chart.series.map(([, numerator, denominator]) => pointsOf(samples, numerator, denominator));
  const top = chart.ceiling(Math.max(0, ...lines.flat().map((point) => point.value || 0)));
  const now = samples.at(-1).seconds;
  const x = (seconds) => PLOT.right - ((now - seconds) * 1000 * (PLOT.right - PLOT.left)) / WINDOW_MS;
  const y = (value) => PLOT.bottom - (value / top) * (PLOT.bottom - PLOT.top);

  svg.replaceChildren();
  for (const value of [0, top / 2, top]) {
    draw(svg, "line", { x1: PLOT.left, x2: PLOT.right, y1: y(value), y2: y(value) });
    draw(svg, "text", { x: PLOT.left - 8, y: y(value) + 4, "text-anchor": "end" }, value ? chart.format(value) : "0");
  }
  draw(svg, "text", { x: PLOT.left, y: PLOT.bottom + 18 }, `${duration(WINDOW_MS / 1000)} ago`);
  draw(svg, "text", { x: PLOT.right, y: PLOT.bottom + 18, "text-anchor": "end" }, "now");
  const legend = lines.map((points, n) => {
    const steps = points.map(({ seconds, value }, i) => {
      const position = `${x(seconds).toFixed(1)},${y(value).toFixed(1)}`;
      if (Number.isNaN(value)) return "";
      return Number.isFinite(points[i - 1]?.value) ? `L${position}` : `M${position}h0`;
    });
    const latest = points.at(-1)?.value;
    draw(svg, "path", { class: `series${n}`, d: steps.join("") });
    const figure = element("b", "", Number.isFinite(latest) ? chart.format(latest) : NONE);
    return element("span", `series${n}`, figure, ` ${chart.series[n][0]}`);
  });
  section.querySelector(".legend").replaceChildren(...legend);
}

// --- polling

let samples = [];
let lastResponse;

function addSample(status) {
  const seconds = performance.now() / 1000;
  samples = [...samples.filter((s) => seconds - s.seconds <= WINDOW_MS / 1000), { ...status, ...totals, seconds }];
  for (const [id, chart] of Object.entries(CHARTS)) showChart(byId(id), chart, samples);
}

function show(status) {
  const [tone, summary] = STATES[status.state];
  const open = "role" in status;
  const name = status.source ?? (status.node ? `node ${status.node}` : "single node");
  const warning = status.warning ? ` Warning: ${status.warning}.` : "";
  lastResponse = new Date();
  showHealth(status.state, status.attention ? tone : "good", summary + warning, problemsOf(status));
  fill("identity", [open && name, status.mountpoint, `version ${status.version}`].filter(Boolean).join(" · "));
  byId("details").hidden = !open;
  byId("details").className = "";
  addSample(status);
  if (!open) return;
  showNodes(status);
  showClients(status);
  if (status.role !== "client") {
    showStore(status);
    showBackups(status);
    showVolumes(status);
    showStandbys(status);
  }
  showDaemon(status);
  showEndpoint(status);
}

function showSilence() {
  showHealth("no response", "bad", `The figures below are from ${lastResponse.toLocaleString()}.`, [{
    reason: "the daemon does not respond",
    advice: "check that it is running and reachable, or open the page of another node",
  }]);
  byId("details").className = "stale";
  addSample({});
}

function fetchJson(path) {
  return fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MS) })
    .then((response) => (response.ok ? response.json() : Promise.reject(new Error(response.statusText))));
}

function poll() {
  fetchJson("activity.json")
    .then(showActivity, () => showActivity([]))
    .then(() => fetchJson("status.json"))
    .then(show, showSilence)
    .finally(() => setTimeout(poll, POLL_MS));
}

show(JSON.parse(byId("initial").textContent));
setTimeout(poll, POLL_MS);
