// What the programs on Node.js share: their configuration, the call, and the commands they answer.
import { createInterface } from 'node:readline'
import { createSecureContext } from 'node:tls'
import { Agent, Pool } from 'undici'

export const config = JSON.parse(process.argv[2])

// undici is Node's own HTTP client; its `request` on a Pool is what its documentation names as the
// fastest way to many calls to one origin. As many connections as there are calls at once, kept open.
const receiver = new Pool(config.receiver, {
  connections: config.connections,
  keepAliveTimeout: 3_600_000,
  keepAliveMaxTimeout: 3_600_000
})
// A pool for each HTTPS origin. They share one TLS context, which Node.js would otherwise make anew
// for each connection. Idle connections are closed before the hosts do it, which would fail calls.
const hosts = new Agent({
  connections: config.connections,
  keepAliveTimeout: 2_000,
  connect: { secureContext: createSecureContext() }
})
const HEADERS = { 'content-type': 'application/json' }

// Makes the call of a job (see bench/jobs.py): all that a job does.
export async function call (job, fire = job.at) {
  let headers = job.headers ? { ...HEADERS, ...job.headers } : HEADERS
  if (job.secret) headers = { ...headers, authorization: `Bearer ${config.secrets[job.secret]}` }
  const { statusCode, body } = await (job.origin ? hosts : receiver).request({
    origin: job.origin,
    path: fire === undefined ? job.path : `${job.path}&fire=${fire}`,
    method: 'POST',
    headers,
    body: JSON.stringify(job.stamped ? { ...job.body, at: new Date(), attempt: '1' } : job.body)
  })
  await body.dump() // frees the connection for the next call
  if (statusCode !== 200) throw new Error(`answered ${statusCode}`)
}

// The next run of a recurring job. Queues have cron by the minute at best, so a run enqueues it.
export const successor = job => ({ ...job, at: job.at + job.every })

export function say (message) {
  process.stdout.write(JSON.stringify(message) + '\n')
}

// Creates jobs until there are enough or the time is over, with so many calls at once: `one(job)`,
// or `many(jobs)` with a batch each, whichever of them the command asks for.
export async function create ({ count, calls, how, at_once: atOnce, batch, seconds }, one, many) {
  const began = performance.now()
  const over = () => seconds !== null && performance.now() - began > seconds * 1_000
  let created = 0
  const lane = async () => {
    while (created < count && !over()) {
      const start = created
      const size = how === 'single' ? 1 : Math.min(batch, count - created)
      created += size
      await (how === 'single' ? one(calls[start]) : many(calls.slice(start, start + size)))
    }
  }
  await Promise.all(Array.from({ length: atOnce }, lane))
  return { created, seconds: (performance.now() - began) / 1_000 }
}

// Answers each line of standard input by the handler of that name; ends where it ends.
export async function answer (handlers) {
  say({ ready: true })
  for await (const line of createInterface({ input: process.stdin })) {
    const command = JSON.parse(line)
    say(await handlers[command.do](command))
  }
  process.exit(0)
}

// A worker says that it is ready, and ends when whoever started it is gone.
export function work () {
  say({ ready: true })
  process.stdin.resume()
  process.stdin.on('end', () => process.exit(0))
}
