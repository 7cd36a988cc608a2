/**
 * Limits for connections between nodes: sizes in bytes, times in ms.
 *
 * @module
 */

/**
 * The newest version of the protocol between nodes. Two nodes use the newest one that both support.
 * Check `PeerInfo.protocol` before you send anything that older versions don't have.
 */
export const PEER_PROTOCOL_VERSION = 16;
/** The oldest supported version, which is that of the last release. */
export const PEER_PROTOCOL_OLDEST = 3;

/** Since this version, the pieces of several long messages can arrive in turn. */
export const INTERLEAVED_PROTOCOL = 6;

/** Since this version, pings have a node's fitness, and nodes echo probes. */
export const FITNESS_PROTOCOL = 15;

/** Payload of a probe. It needs a full packet, even with jumbo frames. */
export const PROBE_BYTES = 16 << 10;

/** Maximum payload of a frame. A heartbeat waits for one bulk frame at most, and for sent data. */
export const FRAME_BYTES_MAX = 256 << 10;
/** Payload of the frames of longer messages. On slow connections, everything else waits for one. */
export const PIECE_BYTES = 64 << 10;
/**
 * Maximum size of a message, call or reply. Fits the largest append of 32 MiB, the lengths of its
 * messages, which take half as much if these are as small as possible, and some more fields.
 */
export const MESSAGE_BYTES_MAX = 52 << 20;
/** Maximum size of waiting data in the bulk lane of a connection. More messages are dropped. */
export const BULK_QUEUED_BYTES_MAX = 64 << 20;
/** Maximum size of all messages that have begun, but aren't complete. Others wait. */
export const LONG_BYTES_MAX = 64 << 20;
/** Maximum size of waiting data in the control lane of a connection. */
export const CONTROL_QUEUED_BYTES_MAX = 4 << 20;

/** Each end reports what it has read after this number of new bytes. */
export const REPORT_BYTES = 64 << 10;
/** Minimum of bulk data that can be on its way, for slow connections: a piece and a report. */
export const WINDOW_BYTES_MIN = PIECE_BYTES + REPORT_BYTES;
/** The maximum, on fast ones. Allows 80 MB/s around the world. */
export const WINDOW_BYTES_MAX = 16 << 20;
/**
 * How much bulk data can add to the delay of a link. An append through another node takes four ways,
 * and several connections can share a link.
 */
export const WINDOW_DELAY_MS_MAX = 25;

/** Maximum number of unanswered calls on a connection. More calls are not sent. */
export const CALLS_PENDING_MAX = 65_536;
/** Maximum time for a reply. */
export const CALL_MS_MAX = 30_000;

/**
 * Maximum size of a hello, which contains ids and numbers. Clients can't fill more memory before
 * they are authenticated.
 */
export const HELLO_BYTES_MAX = 1 << 10;
/** Maximum size of an id or name in a hello. */
export const HELLO_TEXT_BYTES_MAX = 128;
/** Maximum time for connecting, and also for the handshake. */
export const HANDSHAKE_MS_MAX = 2_000;
/** Maximum number of connections that are not authenticated. More are closed immediately. */
export const HANDSHAKES_MAX = 64;
/** Maximum number of accepted connections per plane. More are closed immediately. */
export const ACCEPTED_MAX = 1_024;

/** Interval for pings and timeouts. */
export const TICK_MS = 250;
/** A connection ends after this many ticks without data, which is 2 s. */
export const SILENT_TICKS_MAX = 8;
/** A ping is sent at least every fourth tick, to keep the offset of wall clocks up to date. */
export const PING_TICKS_MAX = 4;

/** Pause before connecting again. It doubles after each failure. */
export const BACKOFF_MS_MIN = 50;
/** Maximum pause between two attempts. */
export const BACKOFF_MS_MAX = 1_000;
/** How long a plane sends waiting data when it closes. */
export const CLOSE_MS_MAX = 500;
