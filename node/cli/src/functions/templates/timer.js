const cloud = require('wx-server-sdk')

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV })
const db = cloud.database()

const DAYS_KEPT = 30

// Removes old notes. When it runs stands in config.json: second minute hour day month weekday year.
exports.main = async (event) => {
  const oldest = new Date(Date.now() - DAYS_KEPT * 24 * 3600 * 1000)
  const { stats } = await db.collection('notes').where({ createdAt: db.command.lt(oldest) }).remove()
  console.log(`${event.TriggerName}: removed ${stats.removed} notes`)
  return stats
}
