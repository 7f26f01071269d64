import { warmUpTransfers } from './system.ts'

/** The text of `npm run lab -- bench --help`. */
export const usage = `npm run lab -- bench [--json] [--in-flight 1,8,32] [--seconds 5] [--rounds 3] [--warm-up ${warmUpTransfers}] [--before FOLDER] [--mysql | --mariadb] [--saga] [--plain-nats] [--tls] [--reads] [--calls] [--load-only] [--contended 5,10 | --opposite | --snapshots | --http [--rows saga,verdict] [--starts 1] | --counts [--by-file]] [--transfers 1000] [--flush-ms 1] [--round-trip-ms 0.5]

A one-shot transaction (submit) debits one service and credits another, each with its own PostgreSQL server. It needs fewer messages than an order
over HTTP, because its calls travel with the commit.
The row default has the default options: the client waits until plain reads see the transfer. The row decided waits only for the decision (wait: 'decided').
Prints for each number of transfers in flight: rate, its ratio to the baseline's, median and 99th percentile, milliseconds of CPU for a transfer
(all processes, and the client's, the two services', the replicas', PostgreSQL's and NATS' by themselves), and context switches of the machine for
each, as medians over the rounds. Beside it a flush probe and the CPU that other processes took meanwhile.
Then how Verdict stands to its baseline in a few lines, with what its group takes at rest, and what a branch writes into PostgreSQL's log while the
journal is large. --load-only leaves these two out.
Each system lets so many transfers through before anything is measured (--warm-up): cold code costs up to twice as much.
Verdict runs as three processes of verdict server, with TLS and tokens. --plain-nats runs three replicas on one NATS server without TLS instead, which is
also the set-up with --before, --tls or --counts, with NATS_URL, and without nats-server.
--before also measures a checkout of an older state of this repository, with its packages installed, and prints the ratios of rates and of
CPU to it: geometric means over the rounds, with a 95% confidence interval. Its rows are before (wait: 'decided')
and old default (the default options).
--mysql and --mariadb measure the transfer and its baseline on these servers instead of PostgreSQL.
--saga also measures what is used without an atomic commit: a saga that requests a step of each service, on a library that keeps its state in PostgreSQL.
It prints the ratios of rates and of CPU to the saga's.
--tls also measures Verdict on a NATS server with TLS, and prints the ratios of rates and of CPU to Verdict without it. Links between NATS servers are not included.
--reads also measures transactions that read at one service and write at the other: read-write, which the writer decides alone, and logged, where
the log decides the same ones; and prints the ratios of rates and of CPU between the two. With --before it also compares read-write with the older checkout.
--calls also measures transactions that write at one service: one-phase, and deferring, which also defer a call of that service. It prints the ratios of
rates and of CPU between the two, what it costs to keep a call until the next day, and the median time from a commit to the end of a call,
there and at the other service. With --before it also compares one-phase with the older checkout.
--contended measures only transfers in both directions between so few accounts per bank, with 16 in flight by default. They deadlock and are retried. It
prints their rate as a share of the same transfers in an order that cannot deadlock, their 99th percentile with the retries, and the number that failed.
--opposite measures only transfers that share no account, from more customers than the banks have slots. It prints the rate in both directions as a share of
the rate in one direction.
--snapshots measures only transfers without snapshots and with one snapshot per second, with 32 in flight by default. It prints the ratio of their rates,
their latencies, how long commits were held, and the attempts per snapshot. It exits with 1 if a sum is wrong, a snapshot fails or the ratio is below 0.9.
--http measures only the README's example, with Express, pg and fetch, and Verdict's default options. Its rows are floor (without a transaction), saga,
verdict (three replicas on one NATS server), single (one replica), server and servers (one and three processes of verdict server, with TLS and tokens; they need
nats-server). --rows chooses some of them. Two run at a time: each row beside the saga, or else beside the first row.
--before adds the row verdict of a checkout of the previous release or later, as before. With --rows servers, it adds that row instead, as old-servers.
--starts repeats everything with new processes. Each start is one sample of the confidence interval.
The optional row restate runs the saga on three nodes of Restate. It checks before and after the orders that the log is on two of three nodes, and that a second
node applies it. It needs Linux and root, and its CPU time is in the column replicas.
The row baseline has Verdict's SQL, messages and flushes without any safety, and the optional row control is a second copy of verdict.
Its defaults are --rows saga,server,servers --starts 1 --rounds 24 --seconds 0.5 --warm-up 14000. With --contended 1, all orders are for one item,
and the lines units and parts store its stock as a row for each unit, and in the counter of examples/counter.
--http --counts prints the NATS messages of an order with one in flight: those between replicas, and the others by their kind of subject. It takes
--before, --rows verdict,single and --transfers, which is the number of counted orders. Batches to a follower save messages only if orders are less than 25 ms apart.
--counts alone counts the work of a transfer with the default options and one in flight: NATS messages, and each process's allocated kB, promises and timers.
--by-file adds the files that allocate most. The counts include heartbeats, so they are higher on a busy machine. A slow test fails if one grows by a quarter.
--flush-ms adds this time to every flush of PostgreSQL and the replicas, and --round-trip-ms to every query, HTTP request and NATS message, in all systems.
The messages of the leader of verdict server are not delayed, because its NATS server is on the same machine.
Both options need Linux and a C compiler. The column "flush µs" still shows the disk without the delay.
--json prints one JSON object a line instead. There the rows of a transfer are called floor (baseline), visible (default) and verdict (decided), and a ratio
also has its median and range.
`
