const cloud = require('wx-server-sdk')

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV })
const db = cloud.database()

// Adds a note for the user who calls, and answers with the user's newest notes.
exports.main = async (event) => {
  // Without a user, as when the command line calls, the notes are nobody's.
  const { OPENID = '' } = cloud.getWXContext()
  const notes = db.collection('notes')
  if (event.text) {
    await notes.add({ data: { _openid: OPENID, text: event.text, createdAt: db.serverDate() } })
  }
  const { data } = await notes.where({ _openid: OPENID }).orderBy('createdAt', 'desc').limit(20).get()
  return { notes: data }
}
