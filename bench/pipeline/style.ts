/**
 * The report's style sheet. Its light and dark colors are based on the Okabe-Ito palette, which color-blind readers can
 * distinguish.
 */

/** The colors and the rules that a chart needs, also as a separate image. */
export const CHART_STYLE = `
:root { --text: #1b1f24; --soft: #57606a; --page: #ffffff; --card: #f4f6f8; --rule: #d5dae0;
  --s0: #0072b2; --s1: #c04f00; --s2: #007a5a; --s3: #8a4a78; }
@media (prefers-color-scheme: dark) {
  :root { --text: #e7ebef; --soft: #a3adb8; --page: #14171a; --card: #1e2328; --rule: #3a424a;
    --s0: #56b4e9; --s1: #e69f00; --s2: #2fc79a; --s3: #e39ac6; }
}
svg text { fill: var(--text); font: 11px system-ui, sans-serif; }
svg .y-label, svg .x-label { fill: var(--soft); font-size: 12px; }
svg .x-label, svg .x-tick { text-anchor: middle; }
svg .y-tick { text-anchor: end; }
svg .grid { stroke: var(--rule); stroke-width: 1; }
svg .line { fill: none; stroke-width: 2; }
svg .whisker { stroke-width: 1.5; opacity: 0.7; }
.s0 { --own: var(--s0); } .s1 { --own: var(--s1); } .s2 { --own: var(--s2); } .s3 { --own: var(--s3); }
.line, .whisker { stroke: var(--own); } .marker { fill: var(--own); }
.s1 .line { stroke-dasharray: 7 4; } .s2 .line { stroke-dasharray: 2 3; } .s3 .line { stroke-dasharray: 10 3 2 3; }
svg .title { font-size: 14px; font-weight: 600; }
svg .card { fill: var(--card); }
`;

export const STYLE = `${CHART_STYLE}* { box-sizing: border-box; }
html { -webkit-text-size-adjust: 100%; }
body { margin: 0; background: var(--page); color: var(--text); font: 16px/1.5 system-ui, sans-serif;
  overflow-wrap: break-word; }
main { max-width: 1120px; margin: 0 auto; padding: 16px; }
h1 { font-size: 1.6rem; line-height: 1.2; margin: 8px 0; }
h2 { font-size: 1.2rem; line-height: 1.3; margin: 40px 0 4px; }
h3 { font-size: 1rem; margin: 28px 0 4px; }
p { margin: 4px 0 12px; max-width: 46rem; }
.lead { color: var(--soft); }
.facts { margin: 16px 0; font-size: 0.9rem; }
.facts div { display: grid; grid-template-columns: 7rem 1fr; gap: 8px; padding: 3px 0; border-top: 1px solid var(--rule); }
.facts dt { color: var(--soft); }
.facts dd { margin: 0; min-width: 0; overflow-wrap: anywhere; }
.bad { border: 2px solid #c0392b; border-radius: 8px; padding: 0 14px; }
.bad h2 { margin-top: 12px; }
.charts { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 310px), 1fr)); gap: 12px; }
figure { margin: 0; background: var(--card); border-radius: 8px; padding: 8px; min-width: 0; }
figure svg { display: block; width: 100%; max-width: 520px; height: auto; margin: 0 auto; }
details { margin: 8px 0; }
summary { cursor: pointer; color: var(--soft); padding: 6px 0; }
.table { overflow-x: auto; }
table { border-collapse: collapse; font-size: 0.82rem; font-variant-numeric: tabular-nums; }
th, td { padding: 3px 10px; text-align: right; white-space: nowrap; border-top: 1px solid var(--rule); }
thead th { border-top: 0; color: var(--soft); font-weight: 500; white-space: normal; vertical-align: bottom; }
td:first-child, thead th:first-child { text-align: left; font-weight: 500; }
@media print { details > * { display: block; } }
`;
