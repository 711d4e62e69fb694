// Package released checks the two promises of CONTRIBUTING.md.
//
// # A program that follows the user docs keeps working
//
// testdata lists the commands, flags, exit statuses, JSON fields of the commands
// and of the AdminServer, inventory keys, metrics and Go names, one item per line.
// The code may have more items, but not fewer. Of the Go API, only what the user
// docs show or point to is listed: see documented in goapi_test.go. On main,
//
//	make api-add
//
// adds new items. It never removes a line, and fails if an item is missing. To
// break an item where users gain, delete its lines, and put the upgrade step into
// CHANGELOG.md.
//
// # Data stays
//
// What any release stored opens whole in every later one, as it is or through a
// tested migration. A new format gets a test with files of the old one.
//
// testdata/files holds files that released versions wrote. TestReleasedFiles,
// TestReleasedInstallation and TestReleasedPinned open them, and TestWriteFiles creates
// them with the binary of a release. The keys among them were made for these tests only.
// The folders migrated* are copied from hosts of test/hosts/migration, during and after
// zkctl migrate, and after a scheduled backup. The folder operated is copied from a local
// ensemble during a restart in place and a restart --run, and after zkctl recover;
// restart.json is restart.state as the release decodes it. Formats whose code is internal
// to the server or the installer have their TestReleased functions beside that code.
package released
