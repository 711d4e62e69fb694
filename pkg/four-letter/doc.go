// Package fourletter asks ZooKeeper servers for their state with four-letter words, such as srvr and mntr.
//
// [Client.Status] collects the status of one server, [Client.All] that of several, and [Evaluate]
// judges an ensemble by them. [Ask] sends any word. All of it works with zkctl's servers and with
// Apache ZooKeeper 3.4 to 3.9, and needs no other module.
//
// A client sends a word as four bytes on a new connection; the server writes its answer and closes
// it. Each answer with content is a struct with a method Write and a function that parses it, such
// as ParseSrvr. Parsing and writing the answer of a Java server results in the same bytes. The only
// exception is the average latency of 3.4 and 3.5, which is a whole number there.
//
// Sources: server/command/*.java, ServerStats.java, ServerCnxn.java of Apache ZooKeeper.
package fourletter
