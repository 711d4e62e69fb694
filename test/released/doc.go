// Package released checks that the code still has everything that released
// versions had: the exported Go API, commands, flags, exit statuses, JSON fields
// of the commands and of the AdminServer, inventory keys, metrics, and files that
// later versions have to open.
// Commit 82bbaf7 and every later main count as released.
//
// testdata lists what released versions had, one item per line. The code may
// have more items, but not fewer. On main, or after a release,
//
//	make api-add
//
// adds new items. It never removes a line, and fails if an item is missing.
// There are no exceptions. Where the Go APIs of 82bbaf7 and bddf668 contradict
// each other, the list has that of bddf668, and CHANGELOG.md has the upgrade step.
//
// Two kinds of Go names are refused, unless the list has them already:
//   - Exported names in the server's working packages. These are all public packages
//     below pkg/server except config, servertest and zab, which are meant for other programs.
//   - Signatures, fields and variables with a type of an internal package, unless an
//     alias gives that type a public name.
//
// testdata/files holds files that released versions wrote. TestReleasedFiles and
// TestReleasedInstallation open them, and TestWriteFiles creates them with the
// binary of a release. The keys among them were made for these tests only.
// The folders migrated* are copied from hosts of test/hosts/migration, during and after
// zkctl migrate, and after a scheduled backup. The folder operated is copied from a local
// ensemble during a restart in place and a restart --run, and after zkctl recover;
// restart.json is restart.state as the release decodes it. Formats whose code is internal
// to the server or the installer have their TestReleased functions beside that code.
package released
