// Package recipes tests zkctl lock, elect, register and members together with Curator and kazoo, while servers and holders
// fail. The holders write a history, in which no two of them may have the lock at the same time.
//
// -recipes.duration sets how long TestHoldersUnderFaults works.
package recipes
