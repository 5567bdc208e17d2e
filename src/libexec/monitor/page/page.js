// Polls page.json and redraws. Data reaches the document only as text nodes, never as markup.
"use strict";

const POLL_MS = 1000;
const TIMEOUT_MS = 5000;
const SPAN_MIN_MS = 60000;
const SPAN_MAX_MS = 300000;
const WITH_WARNINGS = "ok with warnings";

// ---- formats; null is a figure that is not known ----

const known = (format) => (value) => (value === null ? "–" : format(value));
const short = (value) => String(value >= 1000 ? Math.round(value) : Number(value.toPrecision(3)));

function scaled(value, factor, units) {
  let unit = 0;
  for (; value >= factor && unit < units.length - 1; unit++) value /= factor;
  return short(value) + units[unit];
}

const count = known((n) => Math.round(n).toLocaleString("en-US"));
const compact = known((n) => scaled(n, 1000, ["", "k", "M"]));
const bytes = known((n) => scaled(n, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]));
const duration = known((s) => (s === 0 ? "0" : scaled(s * 1e6, 1000, [" µs", " ms", " s"])));
const percent = known((ratio) => `${Math.round(ratio * 100)} %`);

function age(seconds) {
  const s = Math.floor(seconds);
  if (s >= 86400) return `${Math.floor(s / 86400)}d ${Math.floor((s % 86400) / 3600)}h`;
  if (s >= 3600) return `${Math.floor(s / 3600)}h ${Math.floor((s % 3600) / 60)}m`;
  return s >= 60 ? `${Math.floor(s / 60)}m ${s % 60}s` : `${s}s`;
}

function severity(state) {
  if (["ok", "up", "online"].includes(state)) return "good";
  return ["starting", "loading", "building", "draining", "stopping", "syncing", "relayed", "warning", WITH_WARNINGS].includes(state) ? "warn" : "bad";
}

// ---- elements ----

const byId = (id) => document.getElementById(id);

function html(tag, className, ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

const badge = (state) => html("span", severity(state), state);

// A column is [heading, cell function, class].
function fillTable(id, rows, columns) {
  const head = html("tr", "", ...columns.map(([heading, , kind = ""]) => html("th", kind, heading)));
  const body = rows.map((row, i) => html("tr", "", ...columns.map(([, cell, kind = ""]) => html("td", kind, cell(row, i)))));
  byId(id).replaceChildren(...(rows.length > 0 ? [head, ...body] : [html("caption", "empty text", "None.")]));
}

// A tile is [name, value].
function fillTiles(id, tiles) {
  byId(id).replaceChildren(...tiles.map(([name, value]) => html("div", "", html("dt", "", name), html("dd", "", value))));
}

// ---- plots ----

// The smallest of 1, 2, 5, 10, … times a power of ten that is at least every value.
function axisTop(values, least) {
  const largest = Math.max(least, ...values);
  const power = 10 ** Math.floor(Math.log10(largest));
  return power * [1, 2, 5, 10].find((step) => step * power >= largest);
}

function timeSpan(history) {
  const oldest = Math.ceil((history[0]?.age_ms ?? 0) / SPAN_MIN_MS) * SPAN_MIN_MS;
  return Math.min(SPAN_MAX_MS, Math.max(SPAN_MIN_MS, oldest));
}

// Unknown values leave gaps. A point between two gaps is drawn as a dot.
function line(history, value, x, y, className) {
  const steps = history.map((point, i) => {
    if (value(point) === null) return "";
    const at = `${x(point).toFixed(1)} ${y(value(point)).toFixed(1)}`;
    return i > 0 && value(history[i - 1]) !== null ? `L${at}` : `M${at}h0`;
  });
  return svg("path", { class: className, d: steps.join("") });
}

function plot(id, history, series, format, least) {
  const { width, height } = byId(id).getBoundingClientRect();
  const [left, top, bottom] = [52, 8, height - 18];
  const span = timeSpan(history);
  const limit = axisTop(series.flatMap((value) => history.map(value)), least);
  const x = (point) => width - 2 - ((width - 2 - left) * point.age_ms) / span;
  const y = (value) => bottom - ((bottom - top) * value) / limit;
  const restarts = history.filter((point, i) => i > 0 && point.restarts > history[i - 1].restarts);

  byId(id).replaceChildren(
    ...[0, limit / 2, limit].flatMap((value) => [
      svg("path", { class: "grid", d: `M${left} ${y(value)}H${width}` }),
      svg("text", { x: left - 6, y: y(value) + 4, "text-anchor": "end" }, format(value)),
    ]),
    svg("text", { x: left, y: height - 3 }, `${span / 60000} min ago`),
    svg("text", { x: width, y: height - 3, "text-anchor": "end" }, "now"),
    ...restarts.map((point) => svg("path", { class: "restart", d: `M${x(point)} ${top}V${bottom}` })),
    ...series.map((value, i) => line(history, value, x, y, `line${i}`)),
  );
}

// All rows share one scale, so that a slow shard stands out.
function sparklines(history) {
  const span = timeSpan(history);
  const limit = Math.max(1e-6, ...history.map((point) => Math.max(...point.process_p99_s)));
  const x = (point) => 89 - (88 * point.age_ms) / span;
  const y = (value) => 17 - (16 * value) / limit;
  return (_, i) => svg("svg", { "aria-hidden": true }, line(history, (point) => point.process_p99_s[i] ?? null, x, y, "line0"));
}

// ---- the page ----

function showState(state) {
  document.title = `Bulkhead: ${state}`;
  byId("state").className = severity(state);
  if (byId("state").textContent !== state) byId("state").textContent = state;
}

function drawTotals(node) {
  const workers = node.processes.filter((p) => p.role === "worker");
  const limit = node.memory_limit_bytes > 0 ? ` of ${bytes(node.memory_limit_bytes)}` : "";
  const totals = [
    ["Shards up", `${workers.filter((p) => p.state === "up").length} of ${workers.length}`],
    ["Commands/s", count(node.per_second)],
    ["Keys", count(node.keys)],
    [`Memory${limit}`, bytes(node.memory_bytes)],
    ["Clients", count(node.clients)],
    ["Hit rate", percent(node.hit_ratio)],
    ["Cross-shard", percent(node.cross_shard_ratio)],
  ];
  fillTiles("totals", totals);
}

function drawPersistence(node) {
  const ago = (seconds) => (seconds === null ? "none yet" : `${age(seconds)} ago`);
  const hasWal = node.wal_unsynced_bytes !== null;
  const hasArchive = node.archive_waiting_bytes !== null;
  fillTiles("persistence", [
    ["WAL", hasWal ? `${bytes(node.wal_unsynced_bytes)} not synced` : "off"],
    ["Last checkpoint", hasWal ? ago(node.checkpoint_age_s) : "off"],
    ["Archive restore point", hasArchive ? `${ago(node.archive_age_s)}, ${bytes(node.archive_waiting_bytes)} pending` : "off"],
  ]);
}

function drawSearch(search) {
  byId("search").parentElement.hidden = search.indexes === null;
  fillTiles("search", [
    ["Indexes", count(search.indexes)],
    ["Scanned", percent(search.indexed_percent / 100)],
    ["Documents", count(search.documents)],
    ["Index memory", bytes(search.bytes)],
    ["Vectors to link", count(search.unlinked_vectors)],
  ]);
  byId("indexes").parentElement.hidden = search.index_list.length === 0;
  fillTable("indexes", search.index_list, [
    ["index", (index) => index.name, "text"],
    ["state", (index) => badge(index.state), "text"],
    ["documents", (index) => count(index.documents)],
    ["failures", (index) => html("span", index.failures > 0 ? "bad" : "", count(index.failures))],
  ]);
}

function drawHealth(node) {
  const omitted = node.condition_total - node.conditions.length;
  const more = omitted > 0 ? [{ severity: "", condition: "", text: `and ${omitted} more; see bulkheadctl health` }] : [];
  const state = node.state === "ok" && node.condition_total > 0 ? WITH_WARNINGS : node.state;
  showState(node.impaired ? "impaired" : state);
  byId("health").hidden = node.condition_total === 0;
  fillTable("conditions", [...node.conditions, ...more], [
    ["severity", (c) => badge(c.severity), "text"],
    ["condition", (c) => c.condition, "text"],
    ["description", (c) => c.text, "note"],
  ]);
}

function drawTables(node, history) {
  fillTable("processes", node.processes, [
    ["process", (p) => `${p.role} ${p.slot}`, "text"],
    ["state", (p) => badge(p.state), "text"],
    ["keys", (p) => count(p.keys)],
    ["memory", (p) => bytes(p.bytes)],
    ["CPU", (p) => percent(p.cpu)],
    ["ops/s", (p) => count(p.per_second)],
    ["p99", (p) => duration(p.p99_s)],
    ["p99 history", sparklines(history), "text"],
    ["uptime", (p) => (p.uptime_s > 0 ? age(p.uptime_s) : "–")],
    ["restarts", (p) => count(p.restarts)],
    ["unplanned", (p) => count(p.deaths)],
    ["last exit", (p) => p.last_exit, "note"],
  ]);
  byId("primaries").parentElement.hidden = node.primaries.length === 0;
  fillTable("primaries", node.primaries, [
    ["node", (p) => (p.node === String(node.node_id) ? `${p.node} (this node)` : p.node), "text"],
    ["partitions", (p) => count(p.partitions)],
    ["since", (p) => `${age(p.age_s)} ago`],
    ["reason", (p) => p.reason, "note"],
  ]);
  fillTable("peers", node.peers, [
    ["address", (p) => p.address, "text"],
    ["node", (p) => (p.node === "0" ? "–" : p.node)],
    ["state", (p) => badge(p.state), "text"],
    ["lag", (p) => duration(p.lag_s)],
    ["unacknowledged", (p) => bytes(p.lag_bytes)],
    ["error", (p) => p.last_error, "note"],
  ]);
  for (const [id, heading] of [["commands", "command"], ["errors", "code"]]) {
    fillTable(id, node[id], [
      [heading, (row) => row.name, "text"],
      ["per second", (row) => count(row.per_second)],
      ["total", (row) => count(row.total)],
    ]);
  }
}

function draw(node) {
  const history = node.history.filter((point) => point.age_ms <= SPAN_MAX_MS);
  const id = node.node_id === null ? "" : `node ${node.node_id} · `;

  drawHealth(node);
  byId("about").textContent = `${id}${node.role} · ${location.host} · version ${node.version} · up ${age(node.uptime_s)}`;
  for (const section of document.querySelectorAll(".replicated")) section.hidden = node.peers.length === 0;
  drawTotals(node);
  drawPersistence(node);
  drawSearch(node.search);
  drawTables(node, history);
  plot("throughput", history, [(p) => p.per_second], compact, 10);
  plot("latency", history, [(p) => p.p99_s, (p) => p.p50_s], duration, 1e-5);
  if (node.peers.length > 0) plot("lag", history, [(p) => p.lag_s], duration, 0.01);
}

function showFailure(message) {
  document.body.classList.toggle("stale", message !== "");
  byId("offline").hidden = message === "";
  byId("offline").textContent = message;
}

async function poll() {
  try {
    const response = await fetch("page.json", { signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!response.ok) throw new Error((await response.text()).trim());
    draw(await response.json());
    showFailure("");
  } catch (error) {
    showState("unreachable");
    showFailure(`No current data (${error.message}). Retrying every second.`);
  }
  setTimeout(poll, POLL_MS);
}

poll();
