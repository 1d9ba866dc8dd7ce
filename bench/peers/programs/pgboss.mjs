// pg-boss: jobs with `startAfter`. Its schedules know minutes, so nothing of it fires every second.
import pg from 'pg'
import { PgBoss } from 'pg-boss'
import { answer, call, config, create, successor, work } from './common.mjs'

async function start (options) {
  const boss = new PgBoss({ connectionString: config.postgres, max: config.pool, ...options })
  boss.on('error', error => console.error(error))
  await boss.start()
  return boss
}

const enqueue = (boss, jobs, at) =>
  boss.insert('calls', jobs.map(job => ({ data: job, startAfter: new Date(job.at ?? at) })))

async function worker () {
  // Its default is to delete expired jobs once a day, which would leave that work out of any run.
  const boss = await start({ maintenanceIntervalSeconds: config.retention_seconds })
  await boss.work('calls', {
    // Batches ("Workers"), fetched one after the other without a pause while they come back full;
    // 0.5 s is the shortest pause that it takes.
    batchSize: config.batch,
    localConcurrency: config.concurrency,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: 0.5
  }, async jobs => {
    const next = jobs.filter(job => job.data.every).map(job => successor(job.data))
    await Promise.all([next.length && enqueue(boss, next), ...jobs.map(job => call(job.data))])
  })
  work()
}

async function control () {
  // It only creates: maintenance and schedules are the worker's business.
  const boss = await start({ supervise: false, schedule: false })
  await boss.createQueue('calls')
  const database = new pg.Client(config.postgres)
  await database.connect()
  await answer({
    create: command => {
      const startAfter = new Date(command.at)
      return create(
        command,
        job => boss.send('calls', job, { startAfter }),
        jobs => enqueue(boss, jobs, command.at)
      )
    },
    left: async ({ until }) => {
      const { rows } = await database.query(
        "SELECT EXISTS (SELECT 1 FROM pgboss.job WHERE name = 'calls' AND state < 'completed' AND start_after < $1) AS any",
        [until ? new Date(until) : 'infinity']
      )
      return { left: rows[0].any ? 1 : 0 }
    }
  })
}

await (config.role === 'worker' ? worker() : control())
