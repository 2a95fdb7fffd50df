const cloud = require('wx-server-sdk')

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV })
const db = cloud.database()

const COLLECTION_NOT_FOUND = -502005

// Runs a database operation, and creates the collection if the operation finds it missing.
async function withCollection(name, operation) {
  try {
    return await operation()
  } catch (error) {
    if (error.errCode !== COLLECTION_NOT_FOUND) throw error
    // A concurrent call may create it first. If it is still missing, the second attempt fails.
    await db.createCollection(name).catch((failure) => console.warn(failure.message))
    return operation()
  }
}

// Adds a note for the calling user and returns that user's newest notes. Try { "name": "Ann" } or { "text": "Buy tea" }.
exports.main = async (event) => {
  // Only WeChat users have an OPENID; others have TCB_UUID. Notes from the command line and the console have no owner.
  const { OPENID = process.env.TCB_UUID || '' } = cloud.getWXContext()
  const notes = db.collection('notes')
  const text = event.text || (event.name && `Hello from ${event.name}`)
  if (text) {
    await withCollection('notes', () => notes.add({ data: { _openid: OPENID, text, createdAt: db.serverDate() } }))
  }
  const newest = notes.where({ _openid: OPENID }).orderBy('createdAt', 'desc').limit(20)
  const { data } = await withCollection('notes', () => newest.get())
  return { notes: data }
}
