/**
 * What differs between operating systems. No other product code compares `process.platform`. Each property names its
 * source, and docs/operate/deploy.md describes the effects.
 */
import process from 'node:process';

export interface Platform {
  /**
   * Whether `os.uptime` helps to detect a suspension. On macOS it has only whole seconds, and is not needed, because the
   * monotonic clock continues during sleep (libuv, src/unix/darwin.c: `uv_uptime`, and `mach_continuous_time` in
   * `uv__hrtime`). On Windows it counts milliseconds (src/win/util.c: `GetTickCount64`).
   */
  readonly hasFineUptime: boolean;
  /**
   * Whether a write with O_DSYNC also flushes the drive's cache, as on Linux (open(2)). On macOS only F_FULLFSYNC does
   * that, which Node.js uses for every sync (libuv, src/unix/fs.c: `uv__fs_fsync`).
   */
  readonly hasDurableDsync: boolean;
  /**
   * Whether LevelDB's syncs flush the drive's cache. On macOS it calls fsync(2), after which the drive may still lose
   * or reorder writes (LevelDB 1.20, port/port_posix.h). On Windows it calls `FlushFileBuffers` (classic-level,
   * port-libuv/env_win.cc).
   */
  readonly hasDurableLevelSync: boolean;
  /** Windows can sync only a handle with write access, which Node.js cannot get for a directory (libuv, src/win/fs.c). */
  readonly canSyncDirectory: boolean;
  /** On Windows a rename fails while any process has the target open (libuv, src/win/fs.c: `MoveFileExW`). */
  readonly canReplaceOpenFile: boolean;
  /** Linux counts a file system's blocks in units of `f_frsize`, and the others in units of `f_bsize` (statfs(2)). */
  readonly countsFragments: boolean;
  /** Linux can create a file that has no name, with O_TMPFILE (open(2)). */
  readonly hasUnnamedFiles: boolean;
  /** Windows has access control lists instead of modes. libpq skips its check of the password file there too. */
  readonly hasFileModes: boolean;
  /** Windows has no RLIMIT_NOFILE, so Node.js reports no `userLimits` there. */
  readonly hasOpenFilesLimit: boolean;
  /**
   * Whether processes can signal each other and their groups. On Windows, sending SIGINT or SIGTERM ends the target at
   * once, and there is no SIGSTOP (libuv, src/win/process.c: `uv__kill`). Only a console raises SIGINT and SIGHUP.
   */
  readonly hasSignals: boolean;
  /** On Windows a child dies with its parent unless it is detached (libuv, src/win/process.c: the global job object). */
  readonly killsChildrenAtExit: boolean;
  /** The exit code that stands for SIGABRT on Windows (Node.js, src/util.h: `ABORT_NO_BACKTRACE`). */
  readonly abortExitCode: number | undefined;
  /** The device that reads from the controlling terminal, or from the console on Windows (libuv, test/test-tty.c). */
  readonly terminalPath: string;
}

const UNIX: Platform = {
  hasFineUptime: true,
  hasDurableDsync: false,
  hasDurableLevelSync: true,
  canSyncDirectory: true,
  canReplaceOpenFile: true,
  countsFragments: false,
  hasUnnamedFiles: false,
  hasFileModes: true,
  hasOpenFilesLimit: true,
  hasSignals: true,
  killsChildrenAtExit: false,
  abortExitCode: undefined,
  terminalPath: '/dev/tty',
};

const PLATFORMS: Partial<Record<NodeJS.Platform, Platform>> = {
  linux: { ...UNIX, hasDurableDsync: true, countsFragments: true, hasUnnamedFiles: true },
  darwin: { ...UNIX, hasFineUptime: false, hasDurableLevelSync: false },
  win32: {
    ...UNIX,
    canSyncDirectory: false,
    canReplaceOpenFile: false,
    hasFileModes: false,
    hasOpenFilesLimit: false,
    hasSignals: false,
    killsChildrenAtExit: true,
    abortExitCode: 134,
    terminalPath: String.raw`\\.\CONIN$`,
  },
};

/** Looks the system up at each call, so that a test can imitate another one. */
export function platform(): Platform {
  return PLATFORMS[process.platform] ?? UNIX;
}
