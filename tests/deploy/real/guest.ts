/**
 * A virtual machine with Debian, systemd and Ursula. It takes commands on a serial port, and its only
 * network is one port on the host's loopback interface.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { freePorts } from "../../cluster/ports.ts";
import { DEPLOY_PAGE } from "../../docs/deploy_page.ts";
import { documentedCommands } from "../../install/commands.ts";
import { debian, destroy, isolated, spawnIsolated } from "./host.ts";

const PACKAGES = [
  ...["linux-image-cloud-amd64", "systemd-sysv", "udev", "libnss-systemd", "dbus"],
  ...["curl", "e2fsprogs", "iproute2", "procps"],
];
/** Emulation is slow, so this only ends what hangs. */
export const PATIENCE_MS = 600_000;

/** Runs each line of its input as a script in Base64, and prints the exit code after the output. */
const SHELL = `
  modprobe -a virtio_net virtio_blk
  ip address add 10.0.2.15/24 dev eth0
  ip link set eth0 up
  stty raw -echo
  export SYSTEMD_PAGER= SYSTEMD_COLORS=0
  while echo "<exit $?>"; read -r line; do sh -ec "$(echo "$line" | base64 -d)" < /dev/null; done`;

const SHELL_UNIT = `
  [Service]
  ExecStart=sh /root/shell
  WorkingDirectory=/root/ursula
  StandardInput=tty
  TTYPath=/dev/ttyS1`;

/** The installation needs the npm registry, so it runs in a chroot before the first boot. */
const BUILD = String.raw`
  rm -rf root
  cp -a "$BASE" root
  mkdir root/root/ursula
  git -C "$CHECKOUT" ls-files -z --cached --others --exclude-standard |
    tar -c -C "$CHECKOUT" --null --ignore-failed-read -T - | tar -x -C root/root/ursula
  cp /etc/resolv.conf /etc/hosts root/etc
  env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin \
    unshare --root root --wd /root/ursula --mount-proc sh -ec "$INSTALL"
  echo "$SHELL_SCRIPT" > root/root/shell
  echo "$SHELL_UNIT" > root/etc/systemd/system/shell.service
  systemctl --root root add-wants multi-user.target shell.service
  systemctl --root root mask getty.target timers.target systemd-logind.service e2scrub_reap.service
  cp root/boot/vmlinuz-* kernel
  mkfs.ext4 -q -d root installed.img 8G`;

/** Kernel options. With random addresses, qemu would translate each library again for each process. */
const FAST = "norandmaps mitigations=off cryptomgr.notests init_on_alloc=0";

const QEMU = String.raw`
  exec qemu-system-x86_64 -nodefaults -display none -no-reboot -accel tcg -cpu Nehalem -m 1536 \
    -kernel kernel -serial file:console.log -serial stdio \
    -append 'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 net.ifnames=0 ${FAST}' \
    -drive file=root.img,format=raw,cache=unsafe,if=none,id=root -device nvme,drive=root,serial=root \
    -drive file=data.img,format=raw,cache=unsafe,if=virtio -device virtio-rng \
    -nic "user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:$PORT-:4437" 2>&1`;

/** Returns the first commands below a heading of the manual, with the guest's name for its disk. */
export async function manual(heading: string, page: string = DEPLOY_PAGE): Promise<string> {
  const [commands] = await documentedCommands(page, heading);
  assert.ok(commands, `${page} has commands below ${heading}`);
  return commands.replace("/dev/vdb", "/dev/vda");
}

/** Runs a test on a new machine, where Ursula is installed but has never started. */
export async function withGuest(
  folder: string,
  test: (guest: Guest) => Promise<void>,
): Promise<void> {
  if (!existsSync(`${folder}/installed.img`)) {
    const BASE = await debian(PACKAGES), INSTALL = await manual("Install Ursula");
    await isolated(folder, BUILD, { BASE, INSTALL, SHELL_SCRIPT: SHELL, SHELL_UNIT });
  }
  await isolated(folder, "cp installed.img root.img; rm -f data.img; truncate -s 4G data.img");
  const guest = new Guest(folder);
  try {
    await guest.boot();
    await test(guest);
  } catch (error) {
    console.error(await guest.run("journalctl -u ursula -n 40").catch(String));
    console.error(await Deno.readTextFile(`${folder}/console.log`).catch(String));
    throw error;
  } finally {
    await guest.cutPower();
  }
}

/** The machine of {@linkcode withGuest}. It runs one script at a time. */
export class Guest {
  /** The host's port for the guest's port 4437. */
  readonly port: number = freePorts(1)[0] ?? 0;
  readonly url: string = `http://127.0.0.1:${this.port}`;
  readonly #folder: string;
  #qemu: Deno.ChildProcess | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  async boot(): Promise<void> {
    this.#qemu = spawnIsolated(this.#folder, QEMU, { PORT: String(this.port) });
    await outputOf(this.#qemu, "boot");
  }

  /** Kills qemu. That loses the guest's page cache, but nothing that has reached its disks. */
  async cutPower(): Promise<void> {
    const qemu = this.#qemu;
    if (qemu === undefined) return;
    this.#qemu = undefined;
    await destroy(qemu);
    // The output ends once qemu has released its disks and its port.
    await Array.fromAsync(qemu.stdout);
  }

  /** Runs a script as root in a copy of the checkout, and returns its output. @throws if it fails */
  async run(script: string): Promise<string> {
    assert.ok(this.#qemu, "the guest has no power");
    const input = this.#qemu.stdin.getWriter();
    await input.write(new TextEncoder().encode(`${Buffer.from(script).toString("base64")}\n`));
    input.releaseLock();
    return await outputOf(this.#qemu, script);
  }

  /** Starts the service for the host to use, with these lines in its environment file. */
  async serve(...variables: string[]): Promise<void> {
    await this.run(`
      mkdir -p /etc/ursula
      echo '${["URSULA_LISTEN=0.0.0.0:4437", ...variables].join("\n")}' > /etc/ursula/ursula.env
      systemctl enable --now ursula
      sync`);
    await this.ready();
  }

  /** Waits until the service is ready. @throws if it fails instead */
  async ready(scheme: "http" | "https" = "http"): Promise<void> {
    await this.run(`
      until ss -ltn | grep -q :4437 && curl -fsk ${scheme}://127.0.0.1:4437/readyz; do
        systemctl show ursula -P Result | grep -x success
        sleep 4
      done`);
  }
}

/** Reads up to the next exit code, which must be 0. */
async function outputOf(qemu: Deno.ChildProcess, script: string): Promise<string> {
  const timeout = setTimeout(() => destroy(qemu), PATIENCE_MS);
  let text = "";
  try {
    for await (const bytes of qemu.stdout.values({ preventCancel: true })) {
      text += new TextDecoder().decode(bytes);
      const end = /<exit (\d+)>\n/.exec(text);
      if (end === null) continue;
      assert.ok(end[1] === "0", `${script}\n${text}`);
      return text.slice(0, end.index).trim();
    }
    throw new Error(`the guest ended or timed out in: ${script}\n${text}`);
  } finally {
    clearTimeout(timeout);
  }
}
