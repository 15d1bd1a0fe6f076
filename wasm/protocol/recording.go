// SPDX-License-Identifier: Apache-2.0

package protocol

// Recorder is the part of a Guest that allows an exact copy, with the memory that it does not save.
//
// A recording is a sequence of bytes. It starts with the creation of an instance or with an image of
// it, and continues with the calls since then. Guests are deterministic, so the same calls with the
// same times and handles lead to the same instance.
type Recorder interface {
	// Record returns the next part of the recording, which the caller owns. If first is set, the
	// part replaces all earlier ones. The last call of the guest must have succeeded.
	Record() (part []byte, first bool)
	// StopRecording saves the cost of recording until the next Record, which then takes an image.
	StopRecording()
	// Replayable is false if the recording needed an image, and the module does not allow one.
	Replayable() bool
}

// Replayer is the part of a Module that reads recordings.
type Replayer interface {
	// Replay returns a copy of a recorded guest, which continues the recording. The answer has its
	// memory and the fuel of all calls. The error is a *Failure.
	Replay(limits Limits, recording []byte) (Guest, Answer, error)
}
