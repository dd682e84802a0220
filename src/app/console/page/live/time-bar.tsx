/**
 * Controls for events that are too fast to follow: slow motion, and freezing the view to step back through recent
 * snapshots.
 */
import type { ClusterSnapshot } from '../../cluster-snapshot.ts';
import { formatMs } from '../parts/format.ts';

export interface PausedHistory {
  readonly pictures: readonly ClusterSnapshot[];
  readonly at: number;
}

interface Props {
  readonly held: PausedHistory | undefined;
  readonly onHold: () => void;
  readonly onMove: (held: PausedHistory | undefined) => void;
  readonly isSlow: boolean;
  /** Undefined if slow motion is not available. */
  readonly onSlow: ((isOn: boolean) => void) | undefined;
}

export function TimeBar({ held, onHold, onMove, isSlow, onSlow }: Props) {
  return (
    <>
      <button
        aria-pressed={held !== undefined}
        title="Freeze the display and step back through recent states. The cluster keeps running."
        onClick={held ? () => onMove(undefined) : onHold}
      >
        Freeze
      </button>
      {onSlow && (
        <button
          aria-pressed={isSlow}
          title="Delay every message between nodes by 250 ms"
          onClick={() => onSlow(!isSlow)}
        >
          Slow motion
        </button>
      )}
      {held && <Slider held={held} onMove={onMove} />}
    </>
  );
}

function Slider({
  held: { pictures, at },
  onMove,
}: { held: PausedHistory } & Pick<Props, 'onMove'>) {
  const words = `${formatMs(Math.round((pictures.at(-1)?.atMs ?? 0) - (pictures[at]?.atMs ?? 0)))} earlier`;
  return (
    <div class="slider">
      <input
        type="range"
        aria-label="Step through recent states"
        aria-valuetext={words}
        min={0}
        max={pictures.length - 1}
        value={at}
        onInput={(event) => onMove({ pictures, at: event.currentTarget.valueAsNumber })}
      />
      <span class="faint">{words}</span>
    </div>
  );
}
