import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Environment } from '../../infra/servers/process.ts'
import type { Host } from './host.ts'
import { runSync } from './run-sync.ts'

/** The journal is written only when a program flushes, so that a power cut loses as much as it can. */
const mount = 'mount -o loop,commit=600,noinit_itable "$image" "$folder"'

/** A file system in an image, which only its host has mounted. The image lacks what is still in the page cache. */
export class Disk {
  readonly #host: Host
  readonly #folder: string

  constructor(host: Host, folder: string) {
    this.#host = host
    this.#folder = folder
  }

  /** Moves the folder onto the disk. No program may be using the folder. */
  async create(): Promise<void> {
    await this.#run(`owner=$(stat -c %u:%g "$folder")
      mkfs.ext4 -q -b 4096 -J size=16 -E "root_owner=$owner" -d "$folder" "$image" 4G
      ${mount}
      chmod 700 "$folder"`)
  }

  /** Saves what a power cut would leave. The host's programs must be frozen. */
  async capture(): Promise<void> {
    await this.#run('echo unflushed > "$folder/witness"; cp --sparse=always "$image" "$image.cut"')
  }

  /** Returns to the captured state, and checks that an unflushed file is lost. The host's programs must have ended. */
  async revert(): Promise<void> {
    await this.#run(`umount --lazy "$folder"
      mv "$image.cut" "$image"
      ${mount}
      if grep -qs unflushed "$folder/witness"; then echo 'An unflushed file has survived the power cut.'; exit 1; fi`)
  }

  async #run(script: string): Promise<void> {
    await this.#host.output(['sh', '-ec', script], { folder: this.#folder, image: `${this.#folder}.img` })
  }
}

// A frozen file system would need no compiler, but its processes could not be killed after an interrupted test.
const stallingFlushes = `
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int file) {
  const char *flag = getenv("STALL_FLAG");
  while (flag && access(flag, F_OK) == 0) usleep(20000);
  return syscall(call, file);
}

int fsync(int file) { return flush(SYS_fsync, file); }
int fdatasync(int file) { return flush(SYS_fdatasync, file); }
`

/** Returns the variables with which a program's flushes wait for as long as the file `flag` exists. */
export function stallingEnvironment(folder: string, flag: string): Environment {
  const [source, library] = [join(folder, 'stall.c'), join(folder, 'stall.so')]
  writeFileSync(source, stallingFlushes)
  runSync(['cc', '-shared', '-fPIC', '-o', library, source])
  return { LD_PRELOAD: library, STALL_FLAG: flag }
}
