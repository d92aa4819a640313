/** Colour is kept for verdicts, and quantities are drawn in one calm ink. A stale page loses every verdict's colour. */
export const STYLE = `
:root { color-scheme: light dark; --page: #f5f6f8; --panel: #fff; --text: #1b2028; --dim: #57606c; --rule: #dde1e7;
  --track: #eceff3; --ink: #4a6fa5; --free: #a9bcd8; --link: #0b5cc4; --good: #17702f; --warning: #8f5b00; --bad: #bf1d2a }
@media (prefers-color-scheme: dark) {
  :root { --page: #101317; --panel: #181c22; --text: #e4e8ee; --dim: #9ba5b2; --rule: #2d343e;
    --track: #252b34; --ink: #7fa3d9; --free: #455a7a; --link: #7fb5ff; --good: #5ccb78; --warning: #e5b545; --bad: #ff8580 }
}
* { box-sizing: border-box; min-width: 0 }
html { scroll-padding-top: 4rem }
body { margin: 0; background: var(--page); color: var(--text); font: 0.9375rem/1.5 system-ui, sans-serif;
  font-variant-numeric: tabular-nums; overflow-wrap: anywhere }
main { max-width: 76rem; margin: 0 auto; padding: 1.5rem clamp(0.75rem, 3vw, 2rem) }
h1, h2, h3, h4, p, dl, dd, ul, ol { margin: 0; padding: 0 }
h1, h2, h3, h4, b { font-weight: 600 }
h1 { font-size: clamp(1.3rem, 4vw, 1.7rem); line-height: 1.25 }
h2 { font-size: 1.15rem }
h3, h4 { font-size: 0.85rem }
ul, ol { list-style: none }
a { color: var(--link) }
summary { cursor: pointer; min-height: 1.5rem }
header { display: flex; flex-wrap: wrap; gap: 0.25rem 2rem; align-items: baseline; justify-content: space-between; margin-bottom: 1rem }
main > section, footer { margin-top: 2rem }
main > section > h2 { margin-bottom: 0.6rem }
#outage:empty + section { margin-top: 1.5rem }
footer nav { display: flex; flex-wrap: wrap; gap: 0.4rem 1.25rem; margin-bottom: 0.5rem }
.dim, dt, th, time, .legend, .panel > h3, td::before { color: var(--dim) }
.dim, footer, .legend, th, dt, time, td::before { font-size: 0.85rem }
.good { color: var(--good) }
.warning { color: var(--warning) }
.bad { color: var(--bad) }
.unknown, .notice { color: var(--dim) }
.sentence::first-letter { text-transform: uppercase }
.tag { padding: 0 0.45rem; border: 1px solid var(--rule); border-radius: 1rem; font-size: 0.8rem; display: inline-block }

svg { overflow: visible }
.mark { width: 1em; height: 1em; flex: none; vertical-align: -0.15em; fill: currentColor; stroke-linecap: round; stroke-linejoin: round }
.mark path + path { fill: none; stroke: var(--panel); stroke-width: 1.7 }
.mark.unknown path { fill: none; stroke: currentColor; stroke-width: 1.4 }
rect { fill: currentColor }
.ink { fill: var(--ink) }
.free { fill: var(--free) }
.track { fill: var(--track) }
.void { fill: none; stroke: currentColor; stroke-dasharray: 3 2 }
.void:not(.bad), .tick { stroke: var(--dim) }
.rail { stroke: var(--rule) }
.full { fill: var(--panel); stroke: var(--text); stroke-width: 2 }
.cross { stroke: currentColor; stroke-width: 2; stroke-linecap: round }

.grid { display: grid; grid-template-columns: repeat(4, 1fr); gap: 0.75rem }
@media (width > 60rem) { .grid:has(> .answer:nth-child(5)) { grid-template-columns: repeat(5, 1fr) } }
.half { grid-column: span 2 }
.wide { grid-column: 1 / -1 }
.panel { padding: 0.9rem 1.1rem 1rem; border: 1px solid var(--rule); border-radius: 0.6rem; background: var(--panel) }
.panel > * + *, .recovery > * + * { margin-top: 0.5rem }
.outage { border-color: var(--bad); border-left-width: 0.35rem }
.verdict, .value { display: flex; gap: 0.5em; align-items: baseline }
.verdict { margin-bottom: 0.9rem; font-size: 1.05rem }
.verdict a { white-space: nowrap }
.verdict .mark, .value .mark { position: relative; top: 0.14em }
.answer .value { margin-top: 0.25rem; font-size: 1.3rem; font-weight: 600; line-height: 1.3 }
.answer .dim { margin-top: 0.25rem }

.zones { display: flex; flex-wrap: wrap; gap: 0.5rem }
.zones > div { flex: 1 1 auto; padding: 0.5rem 0.6rem; border-radius: 0.4rem; background: var(--page) }
.zones ul { display: flex; flex-wrap: wrap; gap: 0.5rem 1.75rem; margin-top: 0.35rem }
.zones li, .task { display: flex; gap: 0.5rem }
.zones .mark, .tasks .mark, .events .mark { margin-top: 0.25em }
.chart { display: grid; grid-template-columns: auto minmax(5rem, 1fr) auto; gap: 0.15rem 0.9rem }
.chart > li { display: grid; grid-column: 1 / -1; grid-template-columns: subgrid; align-items: center }
.chart > li > svg { width: 100%; height: 1.5rem }
.chart > li > :last-child { text-align: right }
.stages { font-size: 0.85rem; row-gap: 0 }
.trend { row-gap: 0.5rem; line-height: 1.3 }
.trend > li > svg { height: 2rem }
.window { grid-template-columns: auto 1fr; padding-right: 6px }
.window > li + li { margin-top: 0.25rem }
.window > li > :last-child { grid-column: 2; text-align: left; font-size: 0.85rem }
.axis > :last-child { display: flex; gap: 1rem; justify-content: space-between; border-top: 1px solid var(--rule); margin-top: 0.25rem }
.axis span span + span { text-align: right }
.legend { display: flex; flex-wrap: wrap; gap: 0 1rem }
.legend svg { width: 1.1rem; height: 1.1rem; margin-right: 0.3rem; vertical-align: -0.25em }
.legend svg svg { margin: 0 }
.steps { display: grid; grid-template-columns: repeat(auto-fit, minmax(8rem, 1fr)); gap: 0.4rem 0.6rem; font-size: 0.85rem }
.steps svg { display: block; width: 100%; height: 1rem }

.events > li { display: grid; grid-template-columns: auto auto 1fr auto; gap: 0 0.6rem; padding: 0.35rem 0; border-top: 1px solid var(--rule) }
.events > li > time, .events > li > .dim { padding-top: 0.1rem }
.events b { font-weight: 500 }
.events details, #earlier > summary { font-size: 0.85rem }
.events summary, #earlier > summary { color: var(--link); width: fit-content }
.events details li { padding: 0.1rem 0 0.1rem 0.75rem; border-left: 2px solid var(--rule) }
.events details b { font-weight: 400 }
.day h3 { margin: 0.5rem 0; color: var(--dim) }
.tasks li + li { margin-top: 0.9rem; padding-top: 0.9rem; border-top: 1px solid var(--rule) }
.task { margin-bottom: 0.25rem }
.tasks :is(.dim, .command) { margin-left: 1.45rem }
.command { display: flex; gap: 0.75rem; align-items: start; margin-top: 0.3rem; padding: 0.3rem 0.3rem 0.3rem 0.75rem; border-radius: 0.4rem; background: var(--track) }
code { flex: 1; padding: 0.2rem 0; font: 0.85rem/1.5 ui-monospace, monospace; user-select: all; white-space: pre-wrap }
code span, .whole { display: inline-block }
code.dcos, .on-dcos code.plain, :root:not(.scripted) button { display: none }
.on-dcos code.dcos { display: block }
button { flex: none; width: 4.75rem; padding: 0.2rem 0; border: 1px solid var(--dim); border-radius: 0.3rem; background: var(--panel); color: inherit; font: inherit; font-size: 0.85rem; cursor: pointer }

dl { display: grid; grid-template-columns: fit-content(9rem) 1fr; gap: 0.25rem 1rem; align-items: baseline }
dd { grid-column: 2 }
#details dd, table { font-size: 0.85rem }
table { width: 100%; border-collapse: collapse }
tbody tr { border-top: 1px solid var(--rule) }
th, td { padding: 0.35rem 0.75rem 0.35rem 0; text-align: left; font-weight: 400 }
td:not([data-label="AGENT"]), th { white-space: nowrap }

#outdated { position: sticky; top: 0; z-index: 1; padding: 0.75rem; background: var(--bad); color: var(--page); font-weight: 600; text-align: center }
#outdated:not([hidden]) + main { --good: var(--dim); filter: grayscale(1) }
#outdated:not([hidden]) + main :is(h1, .verdict, .value) { text-decoration: line-through 1px }

@media (max-width: 60rem) {
  .grid { grid-template-columns: 1fr 1fr }
  thead { display: none }
  tbody tr { display: flex; flex-wrap: wrap; padding: 0.4rem 0 }
  td { padding: 0.1rem 1rem 0.1rem 0 }
  td::before { content: attr(data-label) " " }
  td:first-child, td:last-child { order: -1; padding: 0; width: 50%; font-weight: 600 }
  td:last-child { text-align: right }
  td:first-child::before, td:last-child::before { content: none }
}
@media (max-width: 36rem) {
  .panel { padding: 0.75rem }
  .tasks :is(.dim, .command) { margin-left: 0 }
  .answer .value { font-size: 1.05rem }
  .command { flex-direction: column; align-items: stretch; gap: 0.25rem; padding-left: 0.5rem }
  code { font-size: 0.75rem }
  .space, .stages, .trend { grid-template-columns: 1fr auto }
  :is(.space, .stages, .trend) > li > svg { grid-area: 2 / 1 / 3 / 3; height: 1rem }
  .events > li { grid-template-columns: auto 1fr auto }
  .events > li > .mark { order: -1 }
  .events > li > div { grid-area: 2 / 2 / 3 / 4 }
  .steps { grid-template-columns: 1fr }
  .steps li { display: grid; grid-template-columns: 1.25rem 1fr; gap: 0.5rem }
  dl { display: block }
  dd { margin-bottom: 0.4rem }
}
`;
