/** The controls for navigating a replay: buttons, a slider, keyboard shortcuts and automatic playback. */
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { ReplayStep } from '../../replay.ts';

/** During playback, each step is shown long enough to read its text: this minimum plus `LETTER_MS` per character. */
const STEP_MIN_MS = 300;
const LETTER_MS = 35;
const SPEEDS = [1, 3, 10];

export interface Place {
  readonly steps: readonly ReplayStep[];
  readonly at: number;
  readonly onGo: (at: number) => void;
}

interface Jump {
  readonly name: string;
  readonly key: string;
  /** The index of the target step. It is out of bounds if there is no such step. */
  readonly to: number;
}

export function Controls({ steps, at, onGo }: Place) {
  const [isPlaying, setPlaying] = useState(false);
  const [speed, setSpeed] = useState(1);
  const last = steps.length - 1;
  const jumps = jumpsFrom(steps, at);
  const leadsOn = (to: number): boolean => to >= 0 && to <= last && to !== at;
  const go = (to: number): void => {
    setPlaying(false);
    if (leadsOn(to)) onGo(to);
  };
  const toggle = (): void => {
    if (!isPlaying && at === last) onGo(0);
    setPlaying(!isPlaying);
  };

  useEffect(() => {
    if (!isPlaying) return undefined;
    const stayMs = STEP_MIN_MS + LETTER_MS * (steps[at]?.caption.length ?? 0);
    const timer = setTimeout(() => {
      onGo(Math.min(at + 1, last));
      if (at + 1 >= last || steps[at + 1]?.mark === 'violation') setPlaying(false);
    }, stayMs / speed);
    return () => clearTimeout(timer);
  }, [isPlaying, at, speed]);

  // A layout effect updates the listener before the next key event, which would otherwise see the previous step.
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (isTaken(event)) return;
      const jump = jumps.find(({ key }) => key === event.key);
      if (jump !== undefined) go(jump.to);
      else if (event.key === ' ') toggle();
      else return;
      event.preventDefault();
    };
    document.addEventListener('keydown', onKey);
    return () => document.removeEventListener('keydown', onKey);
  });

  const atMs = steps[at]?.atMs;
  const place = `Step ${at + 1} of ${steps.length}`;
  return (
    <div class="controls" role="group" aria-label="Playback controls">
      <button class="primary" aria-keyshortcuts="Space" title="Shortcut: Space" onClick={toggle}>
        {isPlaying ? 'Pause' : 'Play'}
      </button>
      <select
        aria-label="Speed"
        value={speed}
        onChange={(event) => setSpeed(Number(event.currentTarget.value))}
      >
        {SPEEDS.map((each) => (
          <option key={each} value={each}>{`${each}×`}</option>
        ))}
      </select>
      {jumps.map(({ name, key, to }) => (
        <button
          key={key}
          title={`Shortcut: ${key}`}
          aria-keyshortcuts={key}
          aria-disabled={!leadsOn(to)}
          onClick={() => go(to)}
        >
          {name}
        </button>
      ))}
      <div class="track">
        <input
          type="range"
          aria-label="Step"
          aria-valuetext={place}
          min={0}
          max={last}
          value={at}
          onInput={(event) => go(event.currentTarget.valueAsNumber)}
        />
        <div class="marks" aria-hidden="true">
          {steps.map(
            ({ mark }, i) =>
              mark && <i key={i} class={mark} style={{ left: `${(100 * i) / last}%` }} />,
          )}
        </div>
      </div>
      <span class="place">{atMs === undefined ? place : `${place} · ${secondsOf(atMs)}`}</span>
    </div>
  );
}

export function secondsOf(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`;
}

function jumpsFrom(steps: readonly ReplayStep[], at: number): Jump[] {
  const marks = steps.map(({ mark }) => mark);
  const jumps: Jump[] = [
    { name: 'First', key: 'Home', to: 0 },
    { name: 'Previous', key: 'ArrowLeft', to: at - 1 },
    { name: 'Next', key: 'ArrowRight', to: at + 1 },
    { name: 'Last', key: 'End', to: steps.length - 1 },
  ];
  if (marks.includes('fault')) {
    jumps.push(
      { name: 'Previous fault', key: '[', to: marks.slice(0, at).lastIndexOf('fault') },
      { name: 'Next fault', key: ']', to: marks.indexOf('fault', at + 1) },
    );
  }
  if (marks.includes('evidence')) {
    const next = marks.indexOf('evidence', at + 1);
    jumps.push({ name: 'Evidence', key: 'e', to: next < 0 ? marks.indexOf('evidence') : next });
  }
  if (marks.includes('violation')) {
    jumps.push({ name: 'Violation', key: 'v', to: marks.indexOf('violation') });
  }
  return jumps;
}

/** Returns true if the key should be left to the browser or to the focused element. */
function isTaken(event: KeyboardEvent): boolean {
  const { target, key, altKey, ctrlKey, metaKey, defaultPrevented } = event;
  // Some keyboard layouts need AltGr to type brackets.
  if (defaultPrevented || ((altKey || ctrlKey || metaKey) && !'[]'.includes(key))) return true;
  if (!(target instanceof Element)) return false;
  if (target.matches('textarea, select, input:not([type=range]), [role=tab]')) return true;
  return key === ' ' && target.matches('button, summary, a');
}
